package net

import (
	"context"
	"net/netip"
)

// SimLookup replaces DNS.
var SimLookup func(ctx context.Context, name string) (netip.Addr, error)

func simLookup(ctx context.Context, name string) ([]IPAddr, error) {
	ip, err := SimLookup(ctx, name)
	if err != nil {
		return nil, err
	}
	return []IPAddr{{IP: ip.AsSlice()}}, nil
}
