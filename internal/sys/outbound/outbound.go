// Package outbound restricts the addresses that a node dials on behalf of accounts: identity
// providers and the proxies of custom key stores.
//
// Trust: accounts control these host names and their DNS records. Without the restriction, they
// could make a node send requests into its own network (SSRF). Callers therefore check the address
// that is dialed, not the name.
package outbound

import (
	"net/netip"
	"slices"
)

// nonPublic lists the addresses that no public server has (IANA: "IPv4 and IPv6 Special-Purpose
// Address Registries"), and the translation prefixes that can reach them. The last entry looks
// public, but is where cloud machines fetch their secrets (Azure: "What is IP address
// 168.63.129.16?").
var nonPublic = prefixes(
	"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.0.0.0/24", "192.0.2.0/24",
	"192.88.99.0/24", "192.168.0.0/16", "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "224.0.0.0/3",
	"::/3", "4000::/2", "8000::/1", // all but 2000::/3, the only range that is assigned to global unicast
	"2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20",
	"168.63.129.16/32",
)

func prefixes(texts ...string) []netip.Prefix {
	out := make([]netip.Prefix, len(texts))
	for i, text := range texts {
		out[i] = netip.MustParsePrefix(text)
	}
	return out
}

// Refusal is the error that CheckAddress returns for a forbidden address.
type Refusal struct{ address, why string }

func (e *Refusal) Error() string { return "its address " + e.address + " is " + e.why }

// CheckAddress returns nil if an address may be dialed: it is in an allowed network, or it is public and
// does not belong to a cluster member.
func CheckAddress(address netip.Addr, allowed []netip.Prefix, members []netip.Addr) error {
	address = address.Unmap().WithZone("")
	contains := func(p netip.Prefix) bool { return p.Contains(address) }
	switch {
	case slices.ContainsFunc(allowed, contains):
		return nil
	case slices.ContainsFunc(nonPublic, contains):
		return &Refusal{address.String(), "not public"}
	case slices.ContainsFunc(members, func(m netip.Addr) bool { return m.Unmap().WithZone("") == address }):
		return &Refusal{address.String(), "used by a member of this cluster"}
	}
	return nil
}
