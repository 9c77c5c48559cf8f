package pod

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/test/kit/testcluster"
)

func TestEachPodHasOneTicket(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{Size: 1}, func(t *testing.T, c *testcluster.Cluster) {
		m, leader := new(Member), c.Leader()
		m.node.Store(c.Nodes[leader].Server)
		var created, kept []string
		for _, name := range []string{"kmsd-1", "kmsd-1", "kmsd-1", "kmsd-2"} {
			id, err := m.createTicket(t.Context(), kube.Identity{Subject: "system:serviceaccount:keys:kmsd", Pod: name})
			check(t, err)
			created = append(created, id)
		}
		for _, token := range c.View(leader).JoinTokens() {
			kept = append(kept, token.ID)
		}
		if len(kept) != 2 || !slices.Contains(kept, created[2]) || !slices.Contains(kept, created[3]) {
			t.Errorf("of the tokens %v, the cluster keeps %v, want the last two", created, kept)
		}
	})
}
