package webidentity

import "net/netip"

// Deprecated: Use CheckAddress.
func Judge(address netip.Addr, allowed []netip.Prefix, members []netip.Addr) error {
	return CheckAddress(address, allowed, members)
}
