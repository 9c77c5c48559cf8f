//go:build drill

package integration_test

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// startEastAndWest starts three voters in the east, and returns them with a non-voter in the west.
func startEastAndWest(t *testing.T) (east *deployment, survivor *member) {
	east = startDrill(t)
	return east, east.join(east.token(), "--non-voter", "--site", "west")
}

// takeOver makes a stopped member a cluster of its own, and returns that.
func (f *deployment) takeOver(survivor *member) *deployment {
	f.t.Helper()
	var made initOutput
	f.json(survivor.run("recover", "--take-over", "--yes", "--json"), &made)
	f.members = slices.DeleteFunc(f.members, func(m *member) bool { return m == survivor })
	west := newDeployment(f.t)
	west.region, west.root, west.trusted = f.region, f.root, f.trusted
	survivor.f, survivor.id = west, made.NodeID
	west.members = []*member{survivor}
	startAll(survivor)
	return west
}

func isFenced(m *member) bool { return len(m.files("fence.json")) > 0 && !m.isReady() }

// The node that took over has left by the time that the old site returns.
func TestDrillFenceOutlivesTheSurvivor(t *testing.T) {
	t.Parallel()
	east, survivor := startEastAndWest(t)
	ledger := survivor.write(2)
	east.crashAll()
	west := east.takeOver(survivor)
	west.joinTwo()
	west.awaitVoters(3)
	west.ok(survivor.local("leave", "--yes"))
	poll(t, pollInterval, "the survivor to exit", func() bool { return !survivor.runs() })

	supervise("the old site to be fenced", isFenced, east.members...)
	for _, m := range east.members {
		m.awaitOutput("fenced", "status")
		if _, err := east.kms(m, once).Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: ledger[0].ciphertext}); err == nil {
			t.Errorf("%s still decrypts", m.name)
		}
	}
	west.wantRecovered(ledger)
}

// The old site has acknowledged writes that the survivor never got. Only one of its nodes returns.
func TestDrillWritesOfTheOldSite(t *testing.T) {
	t.Parallel()
	east, survivor := startEastAndWest(t)
	first := east.members[0]
	shared := first.write(3)
	east.checkDigests()
	survivor.crash()
	lost, disabled := first.write(3), shared[0]
	out, err := east.kms(first, disabled.inRegion).DisableKey(t.Context(), &kms.DisableKeyInput{KeyId: &disabled.key})
	must(t, "DisableKey", out, err)
	east.crashAll()
	west := east.takeOver(survivor)
	later := survivor.write(2)

	supervise("the old node to be fenced", isFenced, first)
	first.wantReported(compareAdvice)
	survivor.awaitOutput(compareAdvice, "status")
	survivor.awaitOutput("Next, on n1:", "doctor")
	first.stop()
	wantText(t, survivor.bringBack(first, first.data, lost), "LOST REVOCATIONS", disabled.key)
	west.wantRecovered(shared, lost, later)
}

// A take-over is undone after both sides have rotated the root key.
func TestDrillUndoneTakeOver(t *testing.T) {
	t.Parallel()
	east, survivor := startEastAndWest(t)
	first, formerID := east.members[0], survivor.id
	shared := first.write(2)
	east.crashAll()
	west := east.takeOver(survivor)
	lost := survivor.write(2)
	west.rotateRoot()
	lost = append(lost, survivor.write(2)...)
	file, _ := west.backup(survivor, "new-site.backup")
	survivor.stop()

	startAll(east.members...)
	east.ok(first.admin("remove-peer", "--yes", formerID))
	east.rotateRoot()
	later := first.write(2)
	first.bringBack(first, file, lost)
	east.wantRecovered(shared, lost, later)
}
