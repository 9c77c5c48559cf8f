package server

import (
	"context"
	"net"
	"net/netip"

	"github.com/kmsd/kmsd/iam/webidentity"
)

// newOIDCVerifier returns the verifier of OIDC tokens, and the source that fetches the providers'
// keys while this node is the leader or serves stale reads.
func (n *Server) newOIDCVerifier() (*webidentity.Verifier, *webidentity.Source) {
	s := &n.cfg.OIDC
	source := webidentity.NewSource(webidentity.SourceConfig{
		Networks: s.Networks,
		Proxy:    s.Proxy,
		Members:  n.memberAddresses,
		Logger:   n.cfg.Log,
		Now:      n.cfg.now,
	})
	return webidentity.NewVerifier(webidentity.Config{
		Ask: func(ctx context.Context, request []byte) ([]byte, error) {
			if n.service.ServesStale() {
				return source.Answer(ctx, request)
			}
			return n.service.AskLeader(ctx, request)
		},
		Files:  s.Files,
		Plain:  s.AllowHTTP,
		Logger: n.cfg.Log,
		Now:    n.cfg.now,
	}), source
}

// memberAddresses returns the IP addresses of the cluster's members.
func (n *Server) memberAddresses(ctx context.Context) (all []netip.Addr) {
	for _, member := range n.cluster.KnownMembers() {
		for _, address := range []string{member.Address, member.APIAddress} {
			host, _, err := net.SplitHostPort(address)
			if err != nil {
				continue // the address is not set
			}
			addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // a name that does not resolve adds no addresses
			all = append(all, addrs...)
		}
	}
	return all
}
