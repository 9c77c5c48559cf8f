package cluster_test

import (
	"errors"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// TestLateRequestForACertificate checks that a delayed request does not replace the key from a
// later request.
func TestLateRequestForACertificate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		n := c.nodes[c.followers()[0]]
		before, _ := n.Machine().View().Node(n.ID())
		if err := retry(t, "a request", func() error { return n.RequestCertificate(t.Context(), before.ModIndex) }); err != nil {
			t.Fatal(err)
		}
		next, _ := n.Machine().View().Node(n.ID())
		if next.NextSPKI == [32]byte{} {
			t.Error("no key was announced")
		}
		var refusal *awstypes.Error
		err := retry(t, "a late request", func() error { return n.RequestCertificate(t.Context(), before.ModIndex) })
		if !errors.As(err, &refusal) || refusal.Code != awstypes.CodeConflict {
			t.Errorf("a late request: got %v, want a conflict", err)
		}
		if after, _ := n.Machine().View().Node(n.ID()); after.NextSPKI != next.NextSPKI {
			t.Error("a late request has replaced the key")
		}
		if err := retry(t, "another request", func() error { return n.RequestCertificate(t.Context(), next.ModIndex) }); err != nil {
			t.Error(err)
		}
	})
}
