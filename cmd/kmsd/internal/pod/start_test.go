package pod

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// wantOneCluster checks that the first pod has the marker's node, which the Secret's key unseals.
func (n *namespace) wantOneCluster() {
	n.t.Helper()
	p, marker := n.pods[0], n.marker()
	node, err := os.ReadFile(filepath.Join(p.volume.data, "node.json"))
	check(n.t, err)
	for _, key := range []string{keyCluster, keyGeneration} {
		if !strings.Contains(string(node), `"`+marker.Data[key]+`"`) {
			n.t.Errorf("the marker has the %s %q, but the node is %s", key, marker.Data[key], node)
		}
	}
	sealer, err := p.openSeal(n.t.Context())
	check(n.t, err)
	check(n.t, cluster.CheckSeal(n.t.Context(), p.volume.data, sealer))
	credential, err := DecryptCredential(strings.NewReader(marker.Data[keyCredential]), []age.Identity{n.identity})
	if err != nil || !strings.Contains(string(credential), "aws_access_key_id = AKIA") {
		n.t.Errorf("the credential is %q, %v", credential, err)
	}
}

// TestFirstStartWithFailures fails each request of the first start, before and after it has taken
// effect. An attempt keeps nothing in memory, so this is also a crash at that point.
func TestFirstStartWithFailures(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		for at, reached := 1, true; reached; at++ {
			n := newNamespace(t)
			n.change(func() { n.failAt, n.failLate = at, late })
			_ = n.pods[0].prepare(t.Context()) // some failures do not stop it
			n.change(func() { reached, n.failAt = n.requests >= at, 0 })
			n.wantStarts(0)
			n.wantOneCluster()
		}
	}
}

func TestFirstStartAfterACrashWhileBuilding(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	check(t, os.MkdirAll(n.pods[0].volume.path(dirNew+"/tls"), 0o700))
	n.wantStarts(0)
	n.wantOneCluster()
}

func TestOnlyTheFirstPodCreatesACluster(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantWaits(1, "waiting for kmsd-0")
	n.pods[2] = nil
	n.wantWaits(0, "kmsd-2")
	n.replaceVolume(2)
	n.pods[0].settings.Recipient = ""
	n.wantWaits(0, "switched off")
	if n.has("kmsd-cluster") || n.has("kmsd-seal") || n.pods[0].volume.hasNode() {
		t.Error("a pod that waits has created something")
	}
}

func TestNoSecondCluster(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	check(t, os.Rename(n.pods[0].volume.data, n.pods[1].volume.data))

	n.wantWaits(0, "has not admitted this pod")
	n.change(func() { n.failAt = n.requests + 1 })
	n.wantWaits(0, "status 500")
	n.change(func() { delete(n.objects, "kmsd-seal") })
	n.wantWaits(0, "Secret kmsd-seal")
	n.change(func() { delete(n.objects, "kmsd-cluster") })
	n.wantWaits(0, "kmsd-1: its volume has a node")
	if n.has("kmsd-cluster") || n.has("kmsd-seal") || n.pods[0].volume.hasNode() {
		t.Error("the pod has created a cluster or a seal")
	}
}

func TestClaimThatLostTheRace(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	loser := n.pods[0]
	check(t, loser.create(t.Context()))
	n.replaceVolume(0)
	n.wantStarts(0)
	if err := loser.prepare(t.Context()); err == nil || !strings.Contains(err.Error(), "does not belong") {
		t.Errorf("got %v, want a node that does not start", err)
	}
	n.wantOneCluster()
}

func TestStartOfAnExistingNode(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	p := n.pods[0]

	check(t, errors.Join(os.Chmod(p.volume.data+"/seal/current", 0o660), os.Chmod(p.keyFile(), 0o660)))
	n.wantStarts(0)
	n.wantOneCluster()

	n.change(func() { clear(n.objects) })
	n.wantStarts(0) // with the pod's copy of the seal's key
	check(t, os.Remove(p.keyFile()))
	n.wantWaits(0, "Secret kmsd-seal")
}

func TestProbesOfAWaitingPod(t *testing.T) {
	t.Parallel()
	p := newNamespace(t).pods[1]
	for path, want := range map[string]int{"/livez": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
		response, err := p.peers.Get("http://" + p.healthAddress(1) + path)
		check(t, err)
		check(t, response.Body.Close())
		if response.StatusCode != want {
			t.Errorf("%s: got %d, want %d", path, response.StatusCode, want)
		}
	}
}

func TestRehearsalIsIsolatedAtItsFirstStart(t *testing.T) {
	t.Parallel()
	for _, rehearsal := range []bool{false, true} {
		n, original := newNamespace(t), testkit.Start(t)
		p := n.pods[0]
		p.node.Backup.Dir = t.TempDir()
		check(t, p.Restore(t.Context(), original.Machine, original.Keyring, false, rehearsal))
		n.wantStarts(0)
		if isolated := p.node.Backup.Dir == ""; isolated != rehearsal {
			t.Errorf("rehearsal %t: backup.dir is %q", rehearsal, p.node.Backup.Dir)
		}
	}
}
