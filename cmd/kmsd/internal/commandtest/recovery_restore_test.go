package commandtest

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/doctorcmd"
	"github.com/kmsd/kmsd/server/doctor"
)

// wantOpenedBy checks that a backup needs two of the holders' shares.
func (n *forkNode) wantOpenedBy(h *shareHolders, backup string) {
	n.t.Helper()
	verify := func(names ...string) result {
		return n.run("backup", "verify", backup, "--recovery-identity", fileWith(n.t, []byte(h.decrypt(names...))))
	}
	n.wantPrinted(verify("ada", "cy"), cli.ExitOK, "Shares checked +1, 3 of 3")
	n.wantPrinted(verify("bo"), cli.ExitFailed, "too few shares")
}

// restoreFromShares backs up the node, stops it, and serves a new cluster that two holders have restored.
func (n *forkNode) restoreFromShares(h *shareHolders) *forkNode {
	backup := n.backup("last")
	n.stop()
	n.identity = fileWith(n.t, []byte(h.decrypt("bo", "cy")))
	restored := n.restoredCopy(backup, "--keep-api-ca")
	restored.serve()
	restored.withoutCredentials()
	return restored
}

// confirmRecipients runs the fix that doctor prints for the recipients of a restored cluster.
func (n *forkNode) confirmRecipients() {
	n.t.Helper()
	d := n.examine().want("warning backups .*: if you retired .* it is wrong to confirm .* run kmsd rotate-recovery --rotate-root, with --holder .* " +
		"remove any retired recipient that it keeps.* => sudo kmsd backup recipients age1")
	i := slices.IndexFunc(d.Findings, func(f doctorcmd.Finding) bool { return f.Kind == doctor.WarnRecipients.ID })
	fix := strings.Fields(d.Findings[i].Fix)[2:]
	n.wantPrinted(n.run(fix...), cli.ExitUsage, "not confirmed")
	n.wantPrinted(n.runWithInput("yes\n", fix...), cli.ExitOK, "")
	n.examine().wantNone("warning backups .*RETIRED")
}

func TestDoctorsFixAfterARestoreKeepsAllRecipients(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		h := newShareHolders(t)
		split := firstValue(n.succeed(append([]string{"rotate-recovery", "--keep-root", "--json"}, h.flags...)...), "recoveryRecipient")
		other := unknownRecipient(t)
		n.succeed("backup", "recipients", split, other, "--yes")

		restored := n.restoreFromShares(h)
		restored.confirmRecipients()
		restored.wantRecipients(split, other)
		restored.wantOpenedBy(h, restored.backup("next"))
	})
}

func TestHybridRecoveryIdentity(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		rotate := func(want string, flags ...string) {
			n.expect(cli.ExitOK, append([]string{"rotate-recovery", "--keep-root"}, flags...), want)
		}
		rotate("AGE-SECRET-KEY-1", "--post-quantum=false")
		classic := firstValue(n.succeed("rotate-recovery", "--keep-root", "--json"), "recoveryRecipient") // it keeps the type
		identity, err := age.GenerateHybridIdentity()
		n.check(err)
		other := identity.Recipient().String()
		n.expect(cli.ExitRefused, []string{"backup", "recipients", classic, other, "--yes"}, "Either all keys must be post-quantum")
		rotate("AGE-SECRET-KEY-PQ-1", "--post-quantum")
		n.succeed("backup", "recipients", other, "--keep-root", "--yes")
		n.succeed("backup", "recipients", regexp.MustCompile(`age1pq1\w+…\w+`).FindString(n.succeed("status")), "--yes")
		n.wantRecipients(other)
		n.expect(cli.ExitUsage, []string{"backup", "recipients", "age1pq1a…b", "--keep-root", "--yes"}, "is abbreviated")

		whole := n.expect(cli.ExitOK, []string{"rotate-recovery", "--keep-root"}, "AGE-SECRET-KEY-PQ-1")
		n.wantPrinted(n.run("backup", "verify", n.backup("whole"), "--recovery-identity", fileWith(t, []byte(whole))), cli.ExitOK, "all secrets")

		h := newShareHolders(t)
		out := n.expect(cli.ExitOK, append([]string{"rotate-recovery", "--keep-root", "--json"}, h.flags...), "age1pq1")
		split := firstValue(out, "recoveryRecipient")
		n.putSecret("CreateSecret", "db", "swordfish")

		restored := n.restoreFromShares(h)
		restored.created.CAFile = n.created.CAFile
		restored.confirmRecipients()
		restored.wantRecipients(split, other)
		restored.wantOpenedBy(h, restored.backup("next"))
		if got := restored.call("secretsmanager GetSecretValue", `{"SecretId":"db"}`); !strings.Contains(got, "swordfish") {
			t.Errorf("got %s", got)
		}
	})
}

// Without the right to read the recipients, the command cannot know their kind.
func TestRotateRecoveryDoesNotGuessTheType(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.stop()
		n.serve(networkCustody)
		n.iam("CreateUser", "UserName", "ana")
		key := n.iam("CreateAccessKey", "UserName", "ana")
		rotateWith := func(actions string, flags ...string) result {
			n.iam("PutUserPolicy", "UserName", "ana", "PolicyName", "rotate", "PolicyDocument",
				`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":[`+actions+`],"Resource":"*"}}`)
			n.useKey(firstValue(key, "AccessKeyId"), firstValue(key, "SecretAccessKey"))
			return n.run(append([]string{"rotate-recovery", "--keep-root", "--endpoint", "https://" + n.api, "--ca-bundle", n.created.CAFile}, flags...)...)
		}
		refused := rotateWith(`"kmsd:SetRecoveryRecipient"`)
		if n.wantPrinted(refused, cli.ExitRefused, "(?s)kmsd:GetStatus.*pass --post-quantum or"); refused.out != "" {
			t.Errorf("it has printed %s", refused.out)
		}
		n.wantPrinted(rotateWith(`"kmsd:SetRecoveryRecipient"`, "--post-quantum"), cli.ExitOK, "AGE-SECRET-KEY-PQ-1")
		n.wantPrinted(rotateWith(`"kmsd:SetRecoveryRecipient","kmsd:GetStatus"`), cli.ExitOK, "AGE-SECRET-KEY-PQ-1")
	})
}

func TestRepeatingALostRotationMentionsHolders(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		revert := n.image()
		n.succeed(append([]string{"rotate-recovery", "--keep-root"}, newShareHolders(t).flags...)...)
		n.wantPrinted(n.ask(n.withKeys("backup", "compare", revert())...), cli.ExitFailed, "(?s)is split, add --holder.*sudo kmsd rotate-recovery\n")
	})
}

func TestRepeatingALostRotationAlsoRotatesTheRootKey(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		revert := n.image()
		n.succeed("backup", "recipients", otherRecipient, "--rotate-root", "--yes")
		got := n.ask(n.withKeys("backup", "compare", revert())...)
		root := n.rootKeyID()
		n.setPrintedRecipients(got.out)
		n.wantRecipients(otherRecipient)
		if n.rootKeyID() == root {
			t.Errorf("the printed command has kept the root key:\n%s", got.out)
		}
	})
}
