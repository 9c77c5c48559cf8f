package clients_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestAccounts runs the commands of docs/operate/accounts.md, docs/operate/audit.md and
// docs/operate/usage.md on the cluster that docs/operate/install.md creates.
func TestAccounts(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	install := openDocument(t, manual.Install)
	for _, section := range []string{prepareHost, initFirstNode, joinOtherNodes, setUpAdmin, setUpBalancer} {
		install.run(t, s, section)
	}
	d := openDocument(t, manual.Accounts)
	root := s.localize(s.hosts["admin"], "AWS_ACCESS_KEY_ID=AKIAIOSFODNN7EXAMPLE AWS_SECRET_ACCESS_KEY=wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
	wantShown(t, d.run(t, s, "Create an administrator"), `123456789012 +Active`)
	wantShown(t, d.run(t, s, "Delete the root access key"), `arn:aws:iam::123456789012:user/kmsd-user/ada`)
	s.refuses(t, "admin", root+" aws --endpoint-url https://kms.example.com sts get-caller-identity", `\(InvalidClientTokenId\)`)
	d.run(t, s, "Operators without access to keys")

	install.run(t, s, prepareHost, "orders")
	wantShown(t, d.run(t, s, "Create an account"), `arn:aws:iam::222233334444:user/kmsd-user/olga`)
	s.refuses(t, "orders", "./kmsd account list --endpoint https://kms.example.com",
		`^kmsd: AccessDeniedException: User: arn:aws:iam::222233334444:user/kmsd-user/olga is not authorized to perform: kmsd:ListAccounts on resource: `+
			`arn:aws:kmsd::123456789012:cluster/[0-9a-f-]{36} because no identity-based policy allows the kmsd:ListAccounts action\n  To see why: kmsd explain .*\n$`)
	install.run(t, s, prepareHost, "reports")
	wantShown(t, d.run(t, s, "Cross-account access"), `Principal +arn:aws:iam::333344445555:user/kmsd-user/rita\b(?s:.*)an order$`)

	audits := openDocument(t, manual.Audit)
	var records string
	await(t, "the owner's record", func() bool {
		records = audits.run(t, s, "Cross-account calls")
		return strings.Contains(records, `"eventName":"Decrypt"`)
	})
	wantShown(t, records, `"userIdentity":\{"type":"AWSAccount","principalId":"AIDA[A-Z2-7]{17}","accountId":"333344445555"\}`)
	if strings.Contains(records, "rita") {
		t.Errorf("the owner's records name the user:\n%s", records)
	}
	s.run(t, "admin", "a key to search for", `KEY=$(aws kms create-key --query KeyMetadata.Arn --output text)
aws kms create-alias --alias-name alias/orders --target-key-id "$KEY"
`)
	await(t, "the alias in the audit log", func() bool {
		return strings.Contains(audits.run(t, s, "Search with CloudTrail LookupEvents"), "CreateAlias\tada")
	})
	await(t, "the alias in a search", func() bool {
		return strings.Contains(audits.run(t, s, "Search the log"), `"eventName":"CreateAlias"`)
	})
	wantShown(t, audits.run(t, s, "Search the files on a node"), `"eventName":"CreateAlias"`)
	audits.run(t, s, "Verify the log")
	audits.finish(t)

	used := openDocument(t, manual.Usage)
	wantShown(t, used.run(t, s, "Usage and chargeback"), `(?s)\n222233334444 +arn:aws:kms:\S+ +0\.\d\d .*\n20\d\d-\d\d,222233334444,arn:aws:kms:`)
	used.finish(t)

	s.refuses(t, "admin", "kmsd account close 333344445555 --yes --endpoint https://kms.example.com", `On a node, run: sudo kmsd account close`)
	d.run(t, s, "Close an account")
	wantShown(t, s.run(t, "admin", "the accounts", "kmsd account list --endpoint https://kms.example.com\n"), `222233334444 +Active .*\n333344445555 +Closed `)
	s.refuses(t, "reports", "aws --endpoint-url https://kms.example.com sts get-caller-identity", `\(InvalidClientTokenId\)`)
	reset := d.run(t, s, "Reset a root credential")
	ids := examples["AKIAIOSFODNN7EXAMPLE"].FindAllStringSubmatch(reset, -1)
	secrets := examples["wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"].FindAllStringSubmatch(reset, -1)
	if len(ids) != 2 || len(secrets) != 2 {
		t.Fatalf("the commands show\n%s\nwant two credentials", reset)
	}
	for i, account := range []string{"123456789012", "222233334444"} {
		ask := "AWS_ACCESS_KEY_ID=" + ids[i][1] + " AWS_SECRET_ACCESS_KEY=" + secrets[i][1] + " aws sts get-caller-identity\n"
		wantShown(t, s.run(t, "admin", "the new root credential", ask), `"arn:aws:iam::`+account+`:root"`)
	}
	d.finish(t)
}

// refuses runs a command that must fail and say why.
func (s *site) refuses(t *testing.T, host, command, why string) {
	t.Helper()
	wantShown(t, s.run(t, host, "a refusal", "! "+command+" 2>&1\n"), why)
}

func wantShown(t *testing.T, shown, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(shown) {
		t.Errorf("the commands show\n%s\nwant %s", shown, pattern)
	}
}
