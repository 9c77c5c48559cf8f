package commandtest

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

func (n *testNode) keyFileSeal(name string) string { return "file:" + filepath.Join(n.dir, name) }

// changeSeal changes the seal, and puts it into the configuration file.
func (n *testNode) changeSeal(to string, flags ...string) {
	n.t.Helper()
	n.wantExit(cli.ExitOK, "", append([]string{"seal", "change", "--to", to}, flags...)...)
	n.setSeal(to)
}

// backupFlags makes a backup, and returns the flags that open it.
func (n *testNode) backupFlags() []string {
	n.t.Helper()
	path := filepath.Join(n.t.TempDir(), "kmsd.backup")
	n.wantExit(cli.ExitOK, "", "backup", "create", "-o", path)
	return []string{"--from-backup", filepath.Dir(path), "--recovery-identity", fileWith(n.t, []byte(n.created.RecoveryIdentity))}
}

// provideSeal creates the key alias/seal, and makes the node the KMS of a machine.
func (n *testNode) provideSeal(to *machine) (keyID *string) {
	client := n.kms()
	made, err := client.CreateKey(n.t.Context(), &awskms.CreateKeyInput{})
	mustWork(n.t, err)
	_, err = client.CreateAlias(n.t.Context(), &awskms.CreateAliasInput{AliasName: new("alias/seal"), TargetKeyId: made.KeyMetadata.KeyId})
	mustWork(n.t, err)
	o := client.Options()
	to.awsConfig = &aws.Config{Region: o.Region, BaseEndpoint: o.BaseEndpoint, Credentials: o.Credentials, HTTPClient: o.HTTPClient, RetryMaxAttempts: 1}
	return made.KeyMetadata.KeyId
}

func (n *testNode) rotateRootKey() {
	n.t.Helper()
	n.wantExit(cli.ExitOK, "", "rotate-root")
	until(n.t, "the rotation", func() bool { return strings.Contains(string(n.out.Bytes()), "the old root key was deleted") })
}

func TestSealInMemory(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	ram := memnet.TempDir(t)
	if !doctor.InMemory(ram) || doctor.InMemory(t.TempDir()) {
		testhost.Lacks(t, "one directory in RAM and one on a disk")
	}
	synctest.Test(t, func(t *testing.T) {
		const refusal, warning = "would be in RAM", "key file is in RAM"
		n := newSimulatedNode(t)
		inRAM := "file:" + filepath.Join(ram, "seal.key")
		wantUnchanged(t, ram, func() {
			n.wantExit(cli.ExitFailed, refusal, "init", "--seal", inRAM)
			n.init()
			n.wantExit(cli.ExitFailed, refusal, "seal", "change", "--to", inRAM)
		})
		n.changeSeal(inRAM, "--seal-in-memory")
		n.serve()
		n.wantStartWarning(warning)
		n.examine().want("warning seal .*" + warning)
		n.wantExit(cli.ExitOK, warning, "config", "check")
		for name, value := range map[string]string{"KMSD_SEAL_IN_MEMORY": "true", "KUBERNETES_SERVICE_HOST": "kubernetes.invalid", "CREDENTIALS_DIRECTORY": ram} {
			n.env[name] = value
			n.restartServer()
			n.examine().wantNone(".*" + warning)
			delete(n.env, name)
		}
		n.restartServer()
		n.changeSeal(n.keyFileSeal("disk.key"))
		mustWork(t, os.RemoveAll(ram))
		n.wantColdStart()
	})
}

func TestSealUnderOwnKey(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const own, says = "awskms:alias/seal", "is a key of this cluster"
		first := newSimulatedNode(t)
		first.init()
		first.serve()
		first.asRoot()
		n := first.joined()
		first.provideSeal(n.machine)
		n.withoutCredentials()
		n.restartServer()
		wantRefusal := func() {
			t.Helper()
			n.wantExit(cli.ExitFailed, says, "seal", "change", "--to", own)
			n.wantExit(cli.ExitFailed, "does not open", "config", "check", "--seal", own)
		}
		wantRefusal()
		n.stop()
		wantRefusal()
		raft := filepath.Join(n.data, "raft")
		mustWork(t, os.Rename(raft, raft+".away"))
		n.wantExit(cli.ExitFailed, "may be a key of this cluster", "seal", "change", "--to", own)
		mustWork(t, os.Rename(raft+".away", raft))
		n.serve()
		mustWork(t, os.Remove(filepath.Join(n.dir, "seal.key"))) // now the running node has to seal
		wantRefusal()

		n.changeSeal(own, "--to", n.keyFileSeal("spare.key"))
		n.env["KMSD_SEAL_SPARE"] = n.keyFileSeal("spare.key")
		n.restartServer()
		n.wantColdStart()
		delete(n.env, "KMSD_SEAL_SPARE")

		n.changeSeal(own, "--seal-under-own-key", "--no-spare")
		n.restartServer()
		n.wantStartWarning(says)
		n.examine().want("warning seal .*" + says + ".*kmsd seal change")
		n.wantExit(cli.ExitOK, says, "config", "check")
		n.stop()
		n.wantExit(cli.ExitOK, says, "config", "check")
		n.examine().want("warning seal .*" + says + ".*kmsd seal change")
		n.serve()
		n.changeSeal(n.keyFileSeal("new.key"))
		n.wantColdStart()
	})
}

func TestJoinWarnsOfSealUnderOwnKey(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const says = "is a key of this cluster"
		first := newSimulatedNode(t)
		for _, provider := range []*testNode{first, newSimulatedNode(t)} {
			provider.init()
			provider.serve()
			n := first.neighbor()
			provider.provideSeal(n.machine)
			n.setSeal("awskms:alias/seal")
			want := func(got result) {
				t.Helper()
				if got.code != cli.ExitOK || strings.Contains(got.err, says) != (provider == first) {
					t.Errorf("own key: %v, got %+v", provider == first, got)
				}
			}
			first.asRoot()
			want(n.join(strings.TrimSpace(first.ask("token", "create").out), first.clusterAddr))
			n.wantExit(cli.ExitOK, "only the running node can tell", "config", "check")
			n.serve()
			want(n.run("config", "check", "--config", n.config))
			n.changeSeal(n.keyFileSeal("new.key"))
			n.wantColdStart()
		}
	})
}

func TestDisabledSealKeyIsReportedWithinAMinute(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		other := newSimulatedNode(t)
		other.init()
		other.serve()
		n := newSimulatedNode(t)
		key := other.provideSeal(n.machine)
		n.init()
		n.serve()
		n.changeSeal("awskms:alias/seal")
		n.wantStartWarning("has changed since the node started")
		n.wantExit(cli.ExitOK, "", "config", "check")
		n.restartServer()
		time.Sleep(startCheckTime)
		n.wantSealFailing("0")
		_, err := other.kms().DisableKey(t.Context(), &awskms.DisableKeyInput{KeyId: key})
		mustWork(t, err)
		time.Sleep(time.Minute - startCheckTime)
		n.wantStartWarning("DisabledException")
		n.wantSealFailing("1")
		_, err = other.kms().EnableKey(t.Context(), &awskms.EnableKeyInput{KeyId: key})
		mustWork(t, err)
		n.wantColdStart()
	})
}

func TestLostSealIsReplacedFromBackup(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		outdated := n.backupFlags()
		const noBackup = "cannot replace a lost seal"
		n.wantNoWarning(noBackup)
		n.rotateRootKey()
		n.wantStartWarning(noBackup)
		current := n.backupFlags()
		n.wantNoWarning(noBackup)
		made, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{}) // it is in no backup
		mustWork(t, err)
		encrypted, err := n.kms().Encrypt(t.Context(), &awskms.EncryptInput{KeyId: made.KeyMetadata.KeyId, Plaintext: []byte("x")})
		mustWork(t, err)
		wantRefusal := func(code int, says string, flags ...string) {
			t.Helper()
			n.wantExit(code, says, append([]string{"seal", "change", "--to", n.keyFileSeal("refused.key")}, flags...)...)
		}
		wantRefusal(cli.ExitFailed, "Stop the node", current...)
		n.stop()
		mustWork(t, os.Remove(filepath.Join(n.dir, "seal.key")))
		n.examine().want("failed seal .*once the seal is back.*kmsd doctor --gone seal")
		stranger := newSimulatedNode(t)
		stranger.init()
		stranger.serve()
		foreign := stranger.backupFlags()
		wantUnchanged(t, n.dir, func() {
			n.wantExit(cli.ExitFailed, "kmsd seal change --from-backup", "server")
			wantRefusal(cli.ExitUsage, "must be used together", current[:2]...)
			wantRefusal(cli.ExitFailed, "no backup has this node's root key", outdated...)
			wantRefusal(cli.ExitFailed, "no backup has this node's root key", foreign...)
			wantRefusal(cli.ExitFailed, "other recovery identities", current[0], current[1], current[2], fileWith(t, []byte(stranger.created.RecoveryIdentity)))
		})

		replace := func(name string) {
			t.Helper()
			n.changeSeal(n.keyFileSeal(name), append(outdated, current...)...)
			n.serve()
			n.wantColdStart()
			_, err := n.kms().Decrypt(t.Context(), &awskms.DecryptInput{CiphertextBlob: encrypted.CiphertextBlob})
			mustWork(t, err)
			n.stop()
		}
		replace("seal.key")
		n.changeSeal("shamir:2of3") // nobody keeps the shares
		replace("after-shares.key")
		mustWork(t, os.RemoveAll(filepath.Join(n.data, "seal")))
		wantRefusal(cli.ExitFailed, "no backup has this node's root key", outdated...)
		replace("after-deletion.key")
	})
}

func TestReplacingALostSealDropsNoSpare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		spare := n.keyFileSeal("spare.key")
		n.changeSeal(n.keyFileSeal("seal.key"), "--to", spare)
		n.serve()
		backup := n.backupFlags()
		n.stop()
		n.wantExit(cli.ExitUsage, "has a spare seal", append([]string{"seal", "change", "--to", n.keyFileSeal("new.key")}, backup...)...)
		n.changeSeal(n.keyFileSeal("new.key"), append(backup, "--to", spare)...)
		n.serve()
		n.wantExit(cli.ExitOK, "", "config", "check", "--seal", spare)
	})
}

// A hangingClient ignores deadlines, like a read from a dead mount, while someone else holds its turn.
type hangingClient struct {
	aws.HTTPClient
	turn chan struct{}
}

func (c hangingClient) Do(r *http.Request) (*http.Response, error) {
	c.turn <- struct{}{}
	<-c.turn
	return c.HTTPClient.Do(r)
}

func TestHangingSealIsReported(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		other := newSimulatedNode(t)
		other.init()
		other.serve()
		n := newSimulatedNode(t)
		other.provideSeal(n.machine)
		client := hangingClient{n.awsConfig.HTTPClient, make(chan struct{}, 1)}
		n.awsConfig.HTTPClient = client
		n.setSeal("awskms:alias/seal")
		n.init()
		n.serve()
		client.turn <- struct{}{}
		time.Sleep(2 * time.Minute)
		n.wantStartWarning("reading its seal or settings hangs")
		n.wantSealFailing("1")
		<-client.turn
		n.wantColdStart()
	})
}

func TestAutomaticBackupFollowsRootKeyRotation(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backups := t.TempDir()
		n := newSimulatedMachine(t).newNode("backup: {within: 1m, dir: " + backups + "}\n")
		n.init()
		n.serve()
		until(t, "a backup", func() bool { return n.examine().has("ok backups .*the last backup was made") })
		n.rotateRootKey()
		time.Sleep(time.Minute)
		wantUnchanged(t, backups, func() { time.Sleep(2 * time.Minute) })
		n.stop()
		n.changeSeal(n.keyFileSeal("new.key"), "--from-backup", backups, "--recovery-identity", fileWith(t, []byte(n.created.RecoveryIdentity)))
		n.serve()
	})
}

func TestDeadSpareIsReportedUntilItIsReplaced(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const says = "a spare seal that is not in this node's settings can no longer unseal it"
		n := newSimulatedNode(t)
		n.init()
		addSpare := func() { n.changeSeal(n.keyFileSeal("seal.key"), "--to", n.keyFileSeal("spare.key")) }
		addSpare()
		n.serve()
		recoverNode := func() {
			n.stop()
			n.wantExit(cli.ExitOK, "", "recover", "--yes")
		}
		for _, loseSpare := range []func(){n.rotateRootKey, recoverNode} {
			loseSpare()
			n.stop()
			n.wantExit(cli.ExitFailed, "does not open", "config", "check", "--seal", n.keyFileSeal("spare.key"))
			n.wantExit(cli.ExitOK, says, "config", "check")
			n.examine().want("warning seal : " + says)
			n.serve()
			n.wantStartWarning(says)
			n.wantSealFailing("1")
			addSpare()
			n.wantColdStart()
			n.wantExit(cli.ExitOK, "", "config", "check", "--seal", n.keyFileSeal("spare.key"))
		}
	})
}

func TestLostPassphraseFileIsReported(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		path := fileWith(t, []byte(goodPassphrase))
		n.setSeal("passphrase:" + path)
		n.init()
		n.serve()
		mustWork(t, os.WriteFile(path, []byte(goodPassphrase+"2"), 0))
		n.wantStartWarning("the passphrase seal does not open the node")
		n.changeSeal("passphrase:" + path)
		n.wantColdStart()
		mustWork(t, os.Remove(path))
		n.wantStartWarning("the passphrase seal does not open the node")
		n.changeSeal(n.keyFileSeal("new.key"))
		n.wantColdStart()
	})
}

// serveWithCredential decrypts the credential of the stand-in for systemd, and starts the server with it.
func (h *setupHost) serveWithCredential() {
	_, encoded, _ := strings.Cut(h.read("etc/seal.cred"), "\n")
	key, err := base64.StdEncoding.DecodeString(encoded)
	h.must(err)
	h.write("credentials/kmsd-seal", string(key))
	h.env["CREDENTIALS_DIRECTORY"] = h.path("credentials")
	h.serve()
	delete(h.env, "CREDENTIALS_DIRECTORY")
}

func TestLostTPMCredential(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	if os.Geteuid() != 0 {
		testhost.Lacks(t, "root, to decrypt credentials")
	}
	synctest.Test(t, func(t *testing.T) {
		const says = "systemd could not decrypt the seal's credential"
		h := newSimulatedMachine(t).newSetupHost()
		h.addSystemd()
		h.env["PATH"] = h.path("bin")
		h.created.RecoveryIdentity = printed(t, h.initAlone("--no-start"), "recovery identity")
		wantHealthy := func() {
			t.Helper()
			h.examine().want("ok seal : every seal opens the node")
			h.serveWithCredential()
			h.examine().want("ok seal : the credential seal of the next start opens").wantNone("(warning|failed|skipped) seal")
			h.wantExit(cli.ExitOK, "", "config", "check")
		}
		wantResealAdvice := func() {
			t.Helper()
			next := h.examine("--gone", "seal").Next
			if next == nil || !strings.Contains(fmt.Sprint(next.Actions), "setup --reseal") {
				t.Errorf("the next step is %+v, want setup --reseal", next)
			}
		}
		wantHealthy()
		backup := h.backupFlags()

		h.write("bin/tpm", "cleared\n")
		h.examine().want("failed seal : " + says + ".*another TPM.*config check")
		wantResealAdvice()
		h.wantExit(cli.ExitFailed, says, "config", "check")
		h.must(os.Remove(h.path("etc/seal.cred")))
		h.wantStartWarning("seal.cred: no such file")
		h.wantSealFailing("1")
		h.stop()
		h.examine().want("failed seal : " + says)

		out := h.setup(cli.ExitOK, "Created the seal.*Resealed", append(backup, "--reseal", "--no-start")...)
		spare := fileWith(t, []byte(printed(t, out, "spare passphrase")))
		h.wantExit(cli.ExitOK, "", "config", "check", "--seal-on-same-disk", "--seal", "passphrase:"+spare)
		wantHealthy()

		header, _, _ := strings.Cut(h.read("etc/seal.cred"), "\n")
		h.write("etc/seal.cred", header+"\n"+base64.StdEncoding.EncodeToString([]byte("the key of another installation."))+"\n")
		h.examine().want("failed seal : the credential seal of the next start does not open.*config check")
		wantResealAdvice()
		h.setup(cli.ExitOK, "Resealed", "--reseal", "--no-start", "--spare-passphrase", spare)
		h.stop()
		wantHealthy()
	})
}

func TestSealChangeDoesNotPromiseALostSeal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		args := append([]string{"seal", "change", "--config", n.config, "--to", n.keyFileSeal("new.key")}, n.backupFlags()...)
		n.stop()
		mustWork(t, os.Remove(filepath.Join(n.dir, "seal.key")))
		if got := n.run(args...); got.code != cli.ExitOK || strings.Contains(got.out, "keeps working") {
			t.Errorf("got %+v", got)
		}
	})
}
