//go:build drill

package integration_test

import (
	"net"
	"testing"
)

// Of five nodes, the leader dies while another hangs. Then both return with older disks.
func TestDrillFiveNodes(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	f.joinTwo()
	f.awaitVoters(5)
	leader := f.leader()
	hung, healthy := f.followers(leader)[0], f.followers(leader)[1]
	images := takeImages(leader, hung)
	before := leader.write(2)
	hung.freeze()
	leader.crash()
	during := healthy.write(2)

	hung.crash()
	revert(images)
	startAll(f.members...)
	f.awaitVoters(5)
	f.wantRecovered(before, during)
}

// All listeners have only IPv6 addresses, and the leader dies.
func TestDrillIPv6(t *testing.T) {
	t.Parallel()
	f := newDeployment(t)
	for range 3 {
		m := f.newMember()
		for _, address := range []*string{&m.cluster, &m.api, &m.metrics} {
			_, port, err := net.SplitHostPort(*address)
			must(t, "reading the port", port, err)
			*address = net.JoinHostPort("::1", port)
		}
		m.configure()
	}
	first := f.members[0]
	f.readInit(first.run("init", "--json"))
	startAll(first)
	for _, m := range f.members[1:] {
		f.ok(m.run("join", "--token", f.token(), first.cluster))
		startAll(m)
		m.id = m.nodeID()
	}
	f.awaitVoters(3)
	f.startApplication()
	before := first.write(2)
	f.leader().crash()
	during := f.leader().write(2)
	startAll(f.members...)
	first.awaitOutput(" 0 failed", "doctor")
	f.wantRecovered(before, during)
}
