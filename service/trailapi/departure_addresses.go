package trailapi

import (
	"net/netip"
	"slices"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/wire/admin"
)

// noteAddress adds the source of one of the person's calls to the page.
func (d *departure) noteAddress(e *search.Event) {
	i := slices.IndexFunc(d.out.Addresses, func(a admin.AddressUsed) bool { return a.Address == string(e.IP) })
	use := admin.AddressUsed{Address: string(e.IP), FirstUse: timeOf(e), LastUse: timeOf(e)}
	if i >= 0 {
		d.out.Addresses[i].Merge(&use)
		return
	}
	if _, err := netip.ParseAddr(use.Address); err != nil {
		return // a service has made the call
	}
	if len(d.out.Addresses) == admin.MaxAddresses {
		d.out.MoreAddresses = true
		return
	}
	d.out.Addresses = append(d.out.Addresses, use)
}
