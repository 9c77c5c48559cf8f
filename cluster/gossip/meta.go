package gossip

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// Meta is what a node reports about itself. For the others it is only a hint.
type Meta struct {
	APIAddress string // host:port of the API; may be empty
	Version    uint32 // the highest cluster version that it supports
}

// ErrMeta is returned for metadata that is malformed or, with the addresses in it,
// larger than the 512 bytes that memberlist carries.
var ErrMeta = errors.New("gossip: metadata is malformed or too large")

// wireMeta is a node's metadata as it is sent in messages, in JSON. Unknown fields are ignored,
// because they belong to later versions.
type wireMeta struct {
	Address    string `json:"a"` // the cluster address: host:port
	APIAddress string `json:"p,omitempty"`
	Version    uint32 `json:"v,omitempty"`
	// Started orders a node's metadata across restarts, which reset memberlist's own counter. It is
	// the node's wall clock time in Unix milliseconds.
	Started int64 `json:"s"`
}

func (c wireMeta) encode() ([]byte, error) {
	b, err := json.Marshal(c)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrMeta, err)
	case len(b) > memberlist.MetaMaxSize:
		return nil, fmt.Errorf("%w: %d bytes, at most %d", ErrMeta, len(b), memberlist.MetaMaxSize)
	}
	return b, c.check()
}

func parseMeta(b []byte) (wireMeta, error) {
	var c wireMeta
	if len(b) > memberlist.MetaMaxSize {
		return wireMeta{}, ErrMeta
	}
	if err := json.Unmarshal(b, &c); err != nil {
		return wireMeta{}, ErrMeta
	}
	if err := c.check(); err != nil {
		return wireMeta{}, err
	}
	return c, nil
}

func (c wireMeta) check() error {
	if !validAddr(c.Address) || (c.APIAddress != "" && !validAddr(c.APIAddress)) {
		return fmt.Errorf("%w: an address is not host:port", ErrMeta)
	}
	return nil
}

var dnsName = lazyre.New(`^[A-Za-z0-9_]([A-Za-z0-9_.-]{0,252})$`)

// validAddr reports whether s is host:port with a DNS name or a dialable IP address, and a port
// from 1 to 65535.
func validAddr(s string) bool {
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		return false
	}
	if p, err := strconv.ParseUint(port, 10, 16); err != nil || p == 0 {
		return false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return validIP(ip)
	}
	return dnsName.MatchString(host)
}

func validIP(ip netip.Addr) bool {
	return ip.IsValid() && ip.Zone() == "" && !ip.IsUnspecified() && !ip.IsMulticast()
}

// A metaSource is the memberlist.Delegate that supplies this node's metadata. kmsd sends no user
// messages or user state.
type metaSource struct{ encoded atomic.Pointer[[]byte] }

// NodeMeta implements memberlist.Delegate. encode has checked the size.
func (m *metaSource) NodeMeta(int) []byte { return *m.encoded.Load() }

// NotifyMsg implements memberlist.Delegate.
func (*metaSource) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (*metaSource) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (*metaSource) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (*metaSource) MergeRemoteState([]byte, bool) {}
