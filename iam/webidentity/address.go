package webidentity

import (
	"fmt"
	"net/netip"

	"github.com/kmsd/kmsd/internal/sys/outbound"
)

// CheckAddress checks whether kmsd may connect to a provider's address. It wraps outbound.CheckAddress, and its
// error says how to allow the address.
func CheckAddress(address netip.Addr, allowed []netip.Prefix, members []netip.Addr) error {
	if err := outbound.CheckAddress(address, allowed, members); err != nil {
		return fmt.Errorf("%w. If that address is correct, allow its network with --oidc-networks", err)
	}
	return nil
}

// checkAddress checks an IP address and port. Plain HTTP is allowed only to loopback addresses.
func (f *fetcher) checkAddress(address string, plain bool) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if plain && !to.Addr().Unmap().IsLoopback() {
		return fmt.Errorf("%s: plain HTTP is allowed only for loopback addresses", address)
	}
	return CheckAddress(to.Addr(), f.source.cfg.Networks, f.members)
}
