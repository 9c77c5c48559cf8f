package commandtest

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/wire/admin"
)

// otherRecipient has the type of a new cluster's recovery identity.
var otherRecipient = func() string {
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		panic(err)
	}
	return identity.Recipient().String()
}()

func unknownRecipient(t *testing.T) string {
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return identity.Recipient().String()
}

func (n *forkNode) wantRecipients(want ...string) {
	n.t.Helper()
	var status admin.GetStatusResponse
	err := json.Unmarshal([]byte(n.ask("status", "--json").out), &status)
	if err != nil || !slices.Equal(status.BackupRecipients, want) {
		n.t.Errorf("the recipients are %q, want %q: %v", status.BackupRecipients, want, err)
	}
}

// setPrintedRecipients runs the "kmsd backup recipients" of an output.
func (n *forkNode) setPrintedRecipients(output string) {
	n.t.Helper()
	command := regexp.MustCompile(`kmsd (backup recipients [^#\n]*)`).FindStringSubmatch(output)
	if command == nil {
		n.t.Fatalf("there is no command in:\n%s", output)
	}
	n.succeed(append(strings.Fields(command[1]), "--yes")...)
}

func TestRollbackNamesNewRecipients(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		own, other := n.created.RecoveryRecipient, unknownRecipient(t)
		rollback := n.withKeys("restore", n.backup("old"), "--data", n.data)
		if got := n.runWithInput("no", rollback...); got.code != cli.ExitUsage || strings.Contains(got.err, "recipients") {
			t.Errorf("with the backup's recipients, got %+v", got)
		}

		n.withoutCredentials() // the admin socket needs none, for the printed command either
		n.succeed("backup", "recipients", own, other, "--yes")
		got := n.runWithInput("no", rollback...)
		beforeQuestion := "which the backup lacks: " + backup.Abbreviate("", other) + "\nUnless you have added them .*, remove them: sudo kmsd backup recipients " + own + " --rotate-root --config .*\n.*\nContinue"
		if !regexp.MustCompile(beforeQuestion).MatchString(got.err) {
			t.Errorf("got %+v", got)
		}
		n.setPrintedRecipients(got.err)
		n.wantRecipients(own)

		n.succeed("backup", "recipients", other, "--keep-root", "--yes") // only the seal opens the undo file
		n.asRoot()
		got = n.ask(append(rollback, "--yes", "--json", "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile)...)
		var result backupcmd.RestoreResult
		if err := json.Unmarshal([]byte(got.out), &result); err != nil || !slices.Equal(result.NewRecipients, []string{other}) {
			t.Errorf("got %+v, %v", got, err)
		}
		if !regexp.MustCompile("return to the backup's recipients, on .+: sudo kmsd backup recipients " + own + " --rotate-root\n.*only the removed recipients open the undo file").MatchString(got.err) {
			t.Errorf("got %+v", got)
		}
		n.wantRecipients(other)
		n.setPrintedRecipients(got.err)
		n.wantRecipients(own)
	})
}

func TestRotateRecoveryNamesRemainingRecipients(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.withoutCredentials()
		if got := n.ask("rotate-recovery", "--keep-root"); got.code != cli.ExitOK || strings.Contains(got.err, "recipients") {
			t.Errorf("without other recipients, got %+v", got)
		}
		other := unknownRecipient(t)
		n.succeed("backup", "recipients", other, "--keep-root", "--yes")
		got := n.want(cli.ExitOK, printedIdentity, "(?s).*recipients stay, and still open new backups: "+backup.Abbreviate("", other)+"\n.*To remove .*", "rotate-recovery", "--keep-root", "--json")
		n.wantRecipients(firstValue(got.out, "recoveryRecipient"), other)
		got = n.want(cli.ExitOK, printedIdentity, "(?s).*recipients stay, and still open new backups: "+backup.Abbreviate("", other)+"\n.*To remove .*", "rotate-recovery", "--rotate-root", "--json")
		n.setPrintedRecipients(got.err)
		n.wantRecipients(firstValue(got.out, "recoveryRecipient"))

		n.stop()
		n.serve(networkCustody)
		n.iam("CreateUser", "UserName", "ana")
		n.iam("PutUserPolicy", "UserName", "ana", "PolicyName", "rotate", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kmsd:SetRecoveryRecipient","Resource":"*"}}`)
		key := n.iam("CreateAccessKey", "UserName", "ana")
		n.useKey(firstValue(key, "AccessKeyId"), firstValue(key, "SecretAccessKey"))
		n.want(cli.ExitOK, printedIdentity, "(?s).*\nAny other backup recipients stay. To list them, run: kmsd status --endpoint .*",
			"rotate-recovery", "--keep-root", "--post-quantum", "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile)
	})
}

// The backup's recipient is the identity that the operator has replaced, so the advice would let a thief back in.
func TestRollbackDoesNotAdviseReturningToAReplacedIdentity(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		rollback := n.withKeys("restore", n.backup("old"), "--data", n.data)
		current := fileWith(t, []byte(n.succeed("rotate-recovery", "--rotate-root")))
		got := n.runWithInput("no", append(rollback, "--recovery-identity", current)...)
		if !strings.Contains(got.err, "Continue?") || strings.Contains(got.err, "backup recipients") {
			t.Errorf("got %+v", got)
		}
	})
}
