package server

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"slices"

	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/wire/admin"
)

// hostsForKMIP returns the names for the listener's certificate from the KMIP CA.
func (n *Server) hostsForKMIP() (apitls.Hosts, error) {
	cfg := &n.cfg
	hosts, err := apitls.ParseHosts(slices.Concat(cfg.KMIP.Name, hostList(cfg.CertificateHosts), []string{cfg.KMIP.Listen})...)
	if cfg.TLS.Cert != "" && n.apiCerts != nil {
		api, _ := describeChain(n.apiCerts)
		hosts.Names, hosts.IPs = append(hosts.Names, api.Names...), append(hosts.IPs, api.IPs...)
	}
	return hosts, err
}

func hostList(hosts apitls.Hosts) []string {
	list := slices.Clone(hosts.Names)
	for _, ip := range hosts.IPs {
		list = append(list, ip.String())
	}
	return list
}

// describeChain returns the names in a certificate from files, and its root in PEM if the chain includes it.
func describeChain(source *apitls.Source) (hosts apitls.Hosts, root string) {
	chain, err := source.TLS().GetCertificate(nil)
	if err != nil {
		return hosts, ""
	}
	hosts.Names = chain.Leaf.DNSNames
	for _, raw := range chain.Leaf.IPAddresses {
		ip, _ := netip.AddrFromSlice(raw)
		hosts.IPs = append(hosts.IPs, ip.Unmap())
	}
	last, err := x509.ParseCertificate(chain.Certificate[len(chain.Certificate)-1])
	if err == nil && bytes.Equal(last.RawIssuer, last.RawSubject) {
		root = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: last.Raw}))
	}
	return hosts, root
}

// KMIPListener tells no more than a handshake with the listener does.
func (n adminNode) KMIPListener() *admin.KMIPListener {
	out, hosts := new(admin.KMIPListener), n.kmipHosts
	if n.cfg.KMIPListener == nil {
		return out
	}
	if out.OwnCertificate = n.kmipCerts != nil; out.OwnCertificate {
		hosts, out.RootCA = describeChain(n.kmipCerts)
	}
	address, _ := netip.ParseAddrPort(n.cfg.KMIPListener.Addr().String())
	out.Port, out.Names = int(address.Port()), hostList(hosts)
	return out
}
