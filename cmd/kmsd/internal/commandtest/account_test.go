package commandtest

import (
	"encoding/json"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/admin"
)

// TestAccountCommands takes an account through its lifecycle with the CLI.
func TestAccountCommands(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init("--account", "111122223333")
		n.serve()
		n.asRoot()
		const printed = `Account +(\d{12})\nAccess key id +AKIA[A-Z2-7]{16}\nSecret access key +[A-Za-z0-9+/]{40}\n`
		n.want(cli.ExitOK, printed, "", "account", "create")
		n.want(cli.ExitOK, `Account +444455556666\n.*\n.*\n`, "", "account", "create", "--account-id", "444455556666")
		n.want(cli.ExitRefused, "", `kmsd: AlreadyExistsException: The account 444455556666 already exists\.\n`, "account", "create", "--account-id=444455556666")
		got := n.ask("account", "create", "--account-id=777788889999", "--json")
		var key struct{ AccountID, AccessKeyID, SecretAccessKey string }
		if err := json.Unmarshal([]byte(got.out), &key); err != nil || got.code != cli.ExitOK || key.AccountID != "777788889999" || len(key.SecretAccessKey) != 40 {
			t.Errorf("account create --json: %+v, %v", got, err)
		}
		n.want(cli.ExitOK, `(?s)ACCOUNT +STATUS +CREATED\n.*111122223333 +Active +20\S+Z\n.*777788889999 +Active .*`, "", "account", "list")

		n.want(cli.ExitUsage, "", `(?s)All access keys of the root user of account 444455556666 will be revoked immediately\..*not confirmed.*\n`, "account", "reset-root", "444455556666")
		n.want(cli.ExitOK, printed, "", "account", "reset-root", "444455556666", "--yes")
		// Without --yes, the end of standard input does not count as confirmation.
		n.want(cli.ExitUsage, "", `(?s)Account 444455556666 will be closed permanently\. Its users and roles will lose access, and its keys will become unusable\..*not confirmed.*\n`, "account", "close", "444455556666")
		n.want(cli.ExitOK, "Account 444455556666 is closed\\.\n", "", "account", "close", "444455556666", "--yes")
		n.want(cli.ExitOK, "\\{\\}\n", "", "account", "close", "777788889999", "--yes", "--json")
		n.want(cli.ExitRefused, "", `kmsd: ConflictException: The account 444455556666 is closed\.\n`, "account", "reset-root", "444455556666", "--yes")
		n.want(cli.ExitRefused, "", `kmsd: NotFoundException: The account 000000000000 does not exist\.\n`, "account", "close", "000000000000", "--yes")
		n.want(cli.ExitRefused, "", `kmsd: ConflictException: The operator's account cannot be closed\.\n`, "account", "close", "111122223333", "--yes")
		var list admin.ListAccountsResponse
		got = n.ask("account", "list", "--json")
		if err := json.Unmarshal([]byte(got.out), &list); err != nil || len(list.Accounts) != 4 {
			t.Errorf("account list --json: %+v, %v", got, err)
		}
		for _, a := range list.Accounts {
			if closed := a.AccountID == "444455556666" || a.AccountID == "777788889999"; (a.Status == admin.AccountClosed) != closed || a.Created.IsZero() {
				t.Errorf("account list shows %+v", a)
			}
		}
		// Without credentials, a caller on the socket can only close an account and replace a root credential.
		n.withoutCredentials()
		for _, args := range [][]string{{"create"}, {"list"}} {
			n.want(cli.ExitUsage, "", "kmsd: this command needs credentials: .*\n", append([]string{"account"}, args...)...)
		}
		n.want(cli.ExitOK, "Account 777788889999 is closed.\n", "", "account", "close", "777788889999", "--yes")
		n.want(cli.ExitOK, printed, "", "account", "reset-root", list.Accounts[0].AccountID, "--yes")
	})
}
