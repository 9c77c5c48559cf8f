package commandtest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// runLines runs commands of an account. Their input is "yes", as a confirmation or as a value.
func (n *forkNode) runLines(lines ...string) {
	n.t.Helper()
	for _, line := range lines {
		time.Sleep(time.Second) // the request quotas
		args := append(strings.Fields(line), "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile)
		got := n.runWithInput("yes", args...)
		if got.code != cli.ExitOK {
			n.t.Fatalf("%s: %+v", line, got)
		}
	}
}

// The printed commands run in a shell whose Region is not that of the resources.
func TestPrintedCommandsRepeatLostChanges(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.env["AWS_REGION"] = testRegion
		n.runLines("key create a", "key create b", "key create c", "key create d", "key disable c", "key delete d",
			"secret put a", "secret put b", "secret put c --field f --generate", "secret delete b", "parameter put /a/b")
		n.call("ssm PutParameter", `{"Name":"-p","Type":"String","Value":"v"}`)
		revert := n.image()
		n.runLines("key disable a", "key delete b --days 9", "key enable c", "key undelete d", "key create lost", "key create off", "key disable off",
			"secret delete a --days 9", "secret undelete b", "secret put c --field f --generate", "parameter delete /a/b")
		n.call("ssm DeleteParameter", `{"Name":"-p"}`)
		file := n.backup("newer")
		revert()

		n.env["AWS_REGION"] = "ap-south-1"
		out := n.succeed(n.withKeys("restore", file, "--missing", "--yes")...)
		if strings.Contains(out, " aws ") {
			t.Errorf("it needs the AWS CLI:\n%s", out)
		}
		for _, command := range regexp.MustCompile(`(?m)^    kmsd (.*) --endpoint \S+$`).FindAllStringSubmatch(out, -1) {
			n.runLines(command[1])
		}
		if got := strings.Count(out, "no recovery window"); got != 2 {
			t.Errorf("%d of the two deleted parameters are left to the operator:\n%s", got, out)
		}
		n.call("ssm DeleteParameters", `{"Names":["/a/b","-p"]}`)
		n.runLines("secret put proof --key lost --region " + testRegion) // needs an enabled key
		n.expect(cli.ExitOK, n.withKeys("backup", "compare", file), "It can be discarded")
	})
}

func TestLostDeletionsOfIdentitiesNeedNoAWSCLI(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.runLines("key create k", "app create shop --key k", "team create dev --key k", "user create bob --team dev")
		n.iam("CreateUser", "UserName", "ana")
		revert := n.image()
		deletions := []string{"app delete shop", "user delete bob", "team delete dev"}
		n.runLines(deletions...)
		n.iam("DeleteUser", "UserName", "ana")
		compare := n.withKeys("backup", "compare", n.backup("newer"))
		revert()

		for _, deletion := range deletions {
			n.expect(cli.ExitFailed, compare, "run kmsd "+deletion+",")
			n.runLines(deletion)
		}
		out := n.expect(cli.ExitFailed, compare, "aws iam delete-user --user-name ana")
		if strings.Count(out, " aws ") != 1 || strings.Contains(out, "without the AWS CLI") {
			t.Errorf("only IAM's command for ana should be left:\n%s", out)
		}
	})
}

func TestLostRotationsOfAccessKeysNeedNoAWSCLI(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.runLines("key create k", "app create shop --key k", "team create dev --key k", "user create bob --team dev")
		revert := n.image()
		rotations := []string{"app rotate shop", "user rotate bob"}
		for _, rotation := range rotations {
			n.runLines(rotation, rotation+" --finish")
		}
		compare := n.withKeys("backup", "compare", n.backup("newer"))
		revert()

		for _, rotation := range rotations {
			n.expect(cli.ExitFailed, compare, "run kmsd "+rotation+",")
			n.runLines(rotation, rotation+" --finish")
		}
		// The lost new access keys are still listed.
		if out := n.expect(cli.ExitFailed, compare); strings.Contains(out, " aws ") {
			t.Errorf("no command of IAM should be left:\n%s", out)
		}
	})
}

func TestLostEndOfARotationDeletesTheSameAccessKey(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.runLines("key create k", "app create a --key k", "app create b --key k", "app rotate a", "app rotate b")
		revert := n.image()
		ends := []string{"app rotate a --finish", "app rotate b --cancel"}
		n.runLines(ends...)
		compare := n.withKeys("backup", "compare", n.backup("newer"))
		revert()

		for _, end := range ends {
			n.expect(cli.ExitFailed, compare, "run kmsd "+end+",")
			n.runLines(end)
		}
		n.expect(cli.ExitOK, compare)
	})
}

func TestRestoreAdviceForOwnPoliciesAndChangedParameters(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		put := func(value string) {
			n.call("ssm PutParameter", `{"Name":"p","Type":"String","Overwrite":true,"Value":%q}`, value)
		}
		put("common")
		revert := n.image()
		put("lost")
		const policy = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"kms:PutKeyPolicy","Resource":"*"}]}`
		n.call("kms CreateKey", `{"Policy":%q}`, policy)
		restore := n.withKeys("restore", n.backup("newer"), "--missing", "--yes")
		revert()
		put("other")

		out := n.expect(cli.ExitFailed, restore, "aws kms put-key-policy", policy, "add --include-undecided")
		if strings.Contains(out, "  kmsd key enable") || !strings.Contains(out, "&& kmsd key enable") {
			t.Errorf("the key would be enabled with the default policy:\n%s", out)
		}
	})
}

func TestARepeatedPolicyMayDifferInWhiteSpace(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		const policy = `{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "kms:*", "Resource": "*"}]}`
		key := n.newKey()
		n.iam("CreateUser", "UserName", "ana")
		put := func(text string) {
			n.call("kms PutKeyPolicy", `{"KeyId":%q,"Policy":%q}`, key, text)
			inline := regexp.MustCompile(`"Principal": ?"\*",`).ReplaceAllString(text, "")
			n.iam("PutUserPolicy", "UserName", "ana", "PolicyName", "p", "PolicyDocument", inline)
		}
		revert := n.image()
		put(policy)
		compare := n.withKeys("backup", "compare", n.backup("newer"))
		revert()
		printed := strings.ReplaceAll(policy, " ", "")
		n.expect(cli.ExitFailed, compare, printed)
		put(printed)
		n.expect(cli.ExitOK, compare, "It can be discarded")
	})
}
