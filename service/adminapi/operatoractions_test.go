package adminapi_test

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// A power is a row of the manual's table of operator permissions.
type power struct {
	reach, seen string
	custody     bool
}

var actionName = regexp.MustCompile(`kmsd:[A-Za-z*]+`)

func documentedPowers(t *testing.T) map[string]power {
	t.Helper()
	powers := map[string]power{}
	for line := range strings.Lines(manual.Section(t, manual.Permissions, "Operator permissions")) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		if len(cells) != 5 {
			continue
		}
		for _, action := range actionName.FindAllString(cells[0], -1) {
			if _, twice := powers[action]; twice {
				t.Errorf("%s has two rows", action)
			}
			class, custody := strings.CutSuffix(cells[2], ", custody")
			powers[action] = power{reach: strings.Trim(class, "*"), seen: cells[4], custody: custody}
		}
	}
	return powers
}

func operatorOperations() []*service.Operation {
	return slices.DeleteFunc(adminapi.Operations(adminapi.Config{}), func(op *service.Operation) bool { return op.Operator == "" })
}

// withinAccount are the operations of the admin API that need no operator. They read what is public, or act
// in the caller's own account, and none returns a KMS key's material. That is why they are no custody calls.
var withinAccount = strings.Fields(`
	GetAuthority GetKMIPAuthority GetIssuer GetIssuerKeys GetSignOn ListOwnTeams CreateConsoleLink ConsoleLogin
	BlockSubject UnblockSubject ListBlockedSubjects FindPerson GetDepartureReport SearchEvents GetAccountUsage
	MoveParameters MoveSecrets MoveKMIPObjects AgreeToResetKeyPolicy AgreeToRestoreKey
	CreateKMIPObject ListKMIPObjects CreateKMIPClient RenewKMIPClient RevokeKMIPClient ListKMIPClients
	ListKeyNames ListSecretNames ListParameterNames GetParameterProtection
	ListKeyInventory GetKeyActivity ListKeyErasures ListKeyDependents GetKeyDeadlines GetSecretDeadlines GetParameterDeadlines
	ListKeyShares ChangeKeyShares CheckKeyShares CreateKeyStore ListKeyStores SetKeyStore RotateKeyStore DeleteKeyStore
	RetireKeyMaterial ReinstateKeyMaterial CheckAccess ExplainAccess ExplainAccessAllowed ExplainDenial CheckKeyPolicy ReplayKeyPolicy
	GeneratePolicies RecognizePolicies
`)

// Every operation of the admin API has a class, which for operators' actions stands in the manual. Only those
// that change nothing count as reading.
func TestEveryAdminOperationIsClassified(t *testing.T) {
	t.Parallel()
	powers := documentedPowers(t)
	for _, op := range operations.Config(operations.Backends{}).Operations {
		p, ok := powers[op.Operator]
		switch {
		case op.Service != admin.ServiceName:
		case p.custody != (op.Custody != "" && op.CustodyIf == nil):
			t.Errorf("%s and the descriptor disagree on whether %s is a custody call", manual.Permissions, op.Name)
		case op.Operator == "":
			if !slices.Contains(withinAccount, op.Name) {
				t.Errorf("%s needs no operator, and is not listed as staying within an account", op.Name)
			}
		case !ok:
			t.Errorf("%s does not say what an operator can do with %s", manual.Permissions, op.Operator)
		case !slices.Contains([]string{"reads", "maintains", "disrupts", "rolls back", "gets keys"}, p.reach):
			t.Errorf("%s: %q is no class", op.Operator, p.reach)
		case p.reach == "reads" && op.Write:
			t.Errorf("%s is a write", op.Operator)
		case p.reach == "gets keys" && p.seen == "no":
			t.Errorf("%s gets keys, and no account sees it", op.Operator)
		}
	}
	for _, action := range []string{"CreateJoinToken", "SetBackupRecipients", "SetRecoveryRecipient", "ResetRootCredential"} {
		if got := powers["kmsd:"+action].reach; got != "gets keys" {
			t.Errorf("%s is classified as %q", action, got)
		}
	}
}

// The policy that the manual offers for operators without access to keys allows no way to them.
func TestExampleOperatorsGetNoKeys(t *testing.T) {
	t.Parallel()
	_, statement, _ := strings.Cut(manual.Section(t, manual.Accounts, "Operators without access to keys"), `"Action":`)
	statement, _, _ = strings.Cut(statement, "\n")
	patterns := actionName.FindAllString(statement, -1)
	if len(patterns) == 0 {
		t.Fatal("the example allows nothing")
	}
	for action, p := range documentedPowers(t) {
		for _, pattern := range patterns {
			if allowed, _ := path.Match(pattern, action); allowed && (p.reach == "gets keys" || p.reach == "rolls back") {
				t.Errorf("%s allows %s, which %s", pattern, action, p.reach)
			}
		}
	}
}

// The accounts that the manual names for an action get a record of it, and no others.
func TestAccountsSeeWhatTheManualSays(t *testing.T) {
	t.Parallel()
	powers := documentedPowers(t)
	for _, op := range operatorOperations() {
		if strings.Contains(op.Name, "Restore") || op.Name == "StageBackup" {
			continue // these need a backup, and have tests of their own
		}
		s := start(t)
		newAccounts(t, s, 1)
		body, named := bodyOf(t, op.Name), testkit.OtherAccount
		switch op.Name {
		case "CreateAccount":
			body, named = `{"accountId":"000000000042"}`, "000000000042"
		case "PreviewAccountPurge", "PurgeAccount", "DeleteAccountKeys":
			wantOK(t, s.Admin(t, testkit.Root, "CloseAccount", body))
		case "ResetKeyPolicy":
			body = keyBody(lockedKey(t, s, testkit.Other))
			wantOK(t, s.Admin(t, testkit.Other, "AgreeToResetKeyPolicy", body))
		case "RevokeJoinToken":
			body = `{"tokenId":"` + s.Admin(t, testkit.Root, "CreateJoinToken", `{}`).Body["tokenId"].(string) + `"}`
		}
		if op.Local {
			s.Local(t, uid, op.Name, body)
		} else {
			s.Admin(t, testkit.Root, op.Name, body)
		}
		sees := func(account string) bool {
			return slices.ContainsFunc(recordsFor(t, s, account), func(r obj) bool { return r["eventName"] == op.Name })
		}
		got := map[[2]bool]string{{false, false}: "no", {true, false}: "that account", {true, true}: "all accounts"}[[2]bool{sees(named), sees("900000000000")}]
		if want := powers[op.Operator].seen; got != want {
			t.Errorf("%s is seen by %q, the manual says %q", op.Operator, got, want)
		}
	}
}
