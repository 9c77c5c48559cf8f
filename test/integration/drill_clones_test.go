//go:build drill

package integration_test

import "testing"

// Copies of two nodes boot where they can reach the cluster. The originals are restarted afterward.
func TestDrillClones(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	leader := f.leader()
	follower, third := f.followers(leader)[0], f.followers(leader)[1]
	tr := f.startTraffic()
	images := takeImages(leader, follower)
	tr.awaitMore(20)

	moved, unchanged := images[0].clone(), images[1].clone()
	unchanged.env = append(unchanged.env, "KMSD_CLUSTER_ADVERTISE="+follower.cluster)
	moved.launch()
	unchanged.launch()
	moved.exitsWith(codeNotConfigured)
	unchanged.exitsWith(codeNotConfigured)
	for _, m := range []*member{leader, follower} {
		third.wantReported("a copy of member " + m.name)
	}
	tr.awaitMore(20)

	for _, m := range f.members {
		m.replace(binary) // fails if the node exits to resync
		if aside := m.files("*forgotten*"); len(aside) > 0 {
			t.Errorf("the original of %s has set its files aside: %q", m.name, aside)
		}
		tr.awaitMore(20)
	}
	tr.check()
	f.wantRecovered()
}
