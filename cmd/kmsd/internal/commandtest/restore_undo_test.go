package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// reviveValues deletes a secret and a parameter after a backup, and rolls back. It returns the printed undo command.
func (n *forkNode) reviveValues() []string {
	n.putSecret("CreateSecret", "deleted", "x")
	n.call("ssm PutParameter", `{"Name":"deleted","Value":"x","Type":"String"}`)
	e := n.endAfterBackup()
	n.destroySecret("deleted")
	n.call("ssm DeleteParameter", `{"Name":"deleted"}`)
	undo := e.undoCommand("--undo-revocations")
	n.wantDeletedValues(true)
	return undo
}

func (n *forkNode) wantDeletedValues(readable bool) {
	n.t.Helper()
	parameter, _ := n.try("ssm GetParameter", `{"Name":"deleted"}`)
	if secret := n.hasSecret("deleted"); secret != readable || parameter != readable {
		n.t.Errorf("the deleted secret is readable: %t, the parameter: %t; want %t", secret, parameter, readable)
	}
}

func TestUndoRemovesRevivedValuesWithoutAChoice(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		got := n.wantPrinted(n.runWithInput("yes\n", n.reviveValues()...), cli.ExitOK, "Deleted again.*parameter/deleted.*secret:deleted")
		if strings.Contains(got.err, "LOST") {
			t.Errorf("got %s", got.err)
		}
		n.wantDeletedValues(false)
	})
}

func TestUndoKeepsOnlyWhatIsNewer(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		undo := n.reviveValues()
		key := n.newKey()
		n.putSecret("CreateSecret", "newer", "x")
		n.expect(cli.ExitUsage, append(undo, "--yes"), "remove newer keys or values")
		n.wantPrinted(n.runWithInput("keep\n", undo...), cli.ExitOK, "is restored")
		n.wantDeletedValues(false)
		n.call("kms DescribeKey", `{"KeyId":%q}`, key)
		if !n.hasSecret("newer") {
			t.Error("the newer secret is lost")
		}
	})
}

// asUser signs the following commands as a user, and returns the arguments of a rollback over the network.
func (n *forkNode) asUser(created, backup string) []string {
	n.useKey(firstValue(created, "AccessKeyId"), firstValue(created, "SecretAccessKey"))
	return []string{"restore", backup, "--recovery-identity", n.identity, "--endpoint", "https://" + n.api, "--ca-bundle", n.created.CAFile}
}

func allowing(actions string) string {
	return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Resource":"*","Action":[` + actions + `]}}`
}

func TestRollbackNeedsTheDocumentedPermissions(t *testing.T) {
	const restoring = `"kmsd:StageBackup","kmsd:RestoreBackup"`
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.iam("CreateUser", "UserName", "bob")
		created := n.iam("CreateAccessKey", "UserName", "bob")
		backup := n.backup("old")
		rollBackWith := func(actions string) result {
			n.asRoot()
			n.iam("PutUserPolicy", "UserName", "bob", "PolicyName", "p", "PolicyDocument", allowing(actions))
			return n.run(append(n.asUser(created, backup), "--yes")...)
		}
		n.wantPrinted(rollBackWith(restoring), cli.ExitRefused, "kmsd:GetBackup")
		n.wantPrinted(rollBackWith(restoring+`,"kmsd:GetBackup"`), cli.ExitOK, "is restored")
	})
}

func TestPreviewSaysIfTheCallersPermissionsChange(t *testing.T) {
	t.Parallel()
	everything, fewer := allowing(`"*"`), allowing(`"kmsd:*"`)
	for name, c := range map[string]struct {
		change func(n *forkNode, policy string)
		warns  bool
	}{
		"another user": {func(n *forkNode, _ string) { n.iam("CreateUser", "UserName", "ana") }, false},
		"user": {func(n *forkNode, _ string) {
			n.iam("PutUserPolicy", "UserName", "bob", "PolicyName", "p", "PolicyDocument", everything)
		}, true},
		"group": {func(n *forkNode, _ string) {
			n.iam("PutGroupPolicy", "GroupName", "operators", "PolicyName", "p", "PolicyDocument", everything)
		}, true},
		"policy of the group": {func(n *forkNode, policy string) {
			n.iam("CreatePolicyVersion", "PolicyArn", policy, "PolicyDocument", everything, "SetAsDefault", "true")
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			runForkNode(t, func(t *testing.T, n *forkNode) {
				n.iam("CreateUser", "UserName", "bob")
				n.iam("CreateGroup", "GroupName", "operators")
				n.iam("AddUserToGroup", "UserName", "bob", "GroupName", "operators")
				policy := firstValue(n.iam("CreatePolicy", "PolicyName", "operate", "PolicyDocument", fewer), "Arn")
				n.iam("AttachGroupPolicy", "GroupName", "operators", "PolicyArn", policy)
				created := n.iam("CreateAccessKey", "UserName", "bob")
				backup := n.backup("old")
				c.change(n, policy)

				got := n.wantPrinted(n.runWithInput("yes\n", n.asUser(created, backup)...), cli.ExitOK, "is restored")
				beforeQuestion, _, _ := strings.Cut(got.err, "Type yes")
				if strings.Contains(beforeQuestion, "YOUR OWN PERMISSIONS") != c.warns || strings.Contains(got.out, "to a node") != c.warns {
					t.Errorf("want the warning: %t, got %+v", c.warns, got)
				}
			})
		})
	}
}
