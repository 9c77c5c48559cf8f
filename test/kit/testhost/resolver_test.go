package testhost_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
)

// Without initResolver, the second lookup ends the process with "send on synctest channel from outside bubble".
func TestLookupsInAndOutsideVirtualTime(t *testing.T) {
	lookUp := func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if found, err := (&net.Resolver{PreferGo: true}).LookupHost(ctx, "localhost"); err == nil && len(found) == 0 {
			t.Error("the lookup has neither an address nor an error")
		}
	}
	synctest.Test(t, lookUp)
	lookUp(t)
}
