//go:build linux && !race

package directtcp

import "testing"

func TestDisable(t *testing.T) {
	defer disabled.Store(false)
	for _, want := range []bool{true, false} {
		server, _ := tcpPair(t)
		if _, direct := server.(*directConn); direct != want {
			t.Errorf("got a %T, want raw system calls: %t", server, want)
		}
		Disable()
	}
}
