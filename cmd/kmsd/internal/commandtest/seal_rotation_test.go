package commandtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const rotationStalled = "the root key rotation has stalled"

// A stalledRotation is a node that has sealed a new root key, and waits for a stopped member.
type stalledRotation struct {
	*testNode
	behind  *testNode
	earlier []string // the flags for a backup from before the rotation
}

func (n *testNode) awaitLogged(text string) {
	n.t.Helper()
	until(n.t, text, func() bool { return strings.Contains(string(n.out.Bytes()), text) })
}

// runStalledRotation finishes the rotation after the accident, and checks that nothing is lost or left over.
func runStalledRotation(t *testing.T, accident func(*testing.T, stalledRotation)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := stalledRotation{testNode: newSimulatedNode(t)}
		n.init()
		n.serve()
		n.earlier = n.backupFlags()
		n.behind = n.joined()
		n.withoutCredentials()
		n.behind.stop()
		n.wantExit(cli.ExitOK, "", "rotate-root")
		n.awaitLogged("has sealed the new root key")
		made, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
		mustWork(t, err)
		encrypted, err := n.kms().Encrypt(t.Context(), &awskms.EncryptInput{KeyId: made.KeyMetadata.KeyId, Plaintext: []byte("x")})
		mustWork(t, err)
		n.wantNoWarning(rotationStalled)

		accident(t, n)
		n.behind.serve()
		n.behind.awaitLogged("the old root key was deleted")
		n.wantNoWarning(rotationStalled)
		n.behind.wantColdStart()
		n.wantColdStart()
		_, err = n.kms().Decrypt(t.Context(), &awskms.DecryptInput{CiphertextBlob: encrypted.CiphertextBlob})
		mustWork(t, err)
		if files, _ := filepath.Glob(filepath.Join(n.data, "seal", "root.*")); len(files) != 1 {
			t.Errorf("left over: %q", files)
		}
	})
}

func (n stalledRotation) wantRefusal(backup []string) {
	n.t.Helper()
	wantUnchanged(n.t, n.dir, func() {
		n.wantExit(cli.ExitFailed, "remove this node and join it again", append([]string{"seal", "change", "--to", n.keyFileSeal("new.key")}, backup...)...)
	})
}

func TestLostSealsDuringRootKeyRotation(t *testing.T) {
	sweep.Long(t)
	runStalledRotation(t, func(t *testing.T, n stalledRotation) {
		n.restartServer() // now further files need the new key
		n.stop()
		for _, member := range []*testNode{n.testNode, n.behind} {
			mustWork(t, os.Remove(filepath.Join(member.dir, "seal.key")))
			member.changeSeal(member.keyFileSeal("new.key"), n.earlier...)
		}
		n.serve()
	})
}

func TestDeletedSealDirectoryDuringRootKeyRotation(t *testing.T) {
	sweep.Long(t)
	runStalledRotation(t, func(t *testing.T, n stalledRotation) {
		mustWork(t, os.RemoveAll(filepath.Join(n.data, "seal")))
		n.changeSeal(n.keyFileSeal("running.key"))
		n.restartServer()
		n.stop()
		mustWork(t, os.RemoveAll(filepath.Join(n.data, "seal")))
		n.changeSeal(n.keyFileSeal("stopped.key"), n.earlier...)
		n.serve()

		follower := n.joined()
		n.withoutCredentials()
		follower.awaitLogged("has sealed the new root key")
		time.Sleep(time.Second) // it tells the leader
		follower.stop()
		mustWork(t, os.RemoveAll(filepath.Join(follower.data, "seal")))
		follower.changeSeal(follower.keyFileSeal("new.key"), n.earlier...)
		follower.serve()
		follower.awaitLogged("has sealed the new root key")
	})
}

func TestReplacedIdentityDoesNotOpenTheNewRootKey(t *testing.T) {
	sweep.Long(t)
	runStalledRotation(t, func(t *testing.T, n stalledRotation) {
		n.asRoot()
		got := n.ask("rotate-recovery", "--keep-root")
		n.withoutCredentials()
		n.created.RecoveryIdentity = regexp.MustCompile(`AGE-SECRET-KEY-PQ-\w+`).FindString(got.out)
		if got.code != cli.ExitOK {
			t.Fatalf("rotate-recovery: %+v", got)
		}
		time.Sleep(time.Second)
		current := n.backupFlags()
		n.stop()
		n.wantRefusal(n.earlier)
		n.changeSeal(n.keyFileSeal("new.key"), current...)
		n.serve()
	})
}

func TestStalledRootKeyRotationIsReported(t *testing.T) {
	sweep.Long(t)
	runStalledRotation(t, func(_ *testing.T, n stalledRotation) {
		time.Sleep(5 * time.Minute)
		n.wantStartWarning(rotationStalled)
		n.examine().want("warning .*" + rotationStalled + ".*restart kmsd")
		n.stop()
		n.damageSealFile("*.next.*")
		n.wantRefusal(n.earlier)
		n.serve()
	})
}
