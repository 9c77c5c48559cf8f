package keyshare_test

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Stored shares are recognized by these texts, so they are permanent.
func TestStatementsOfShares(t *testing.T) {
	s := newSite(t)
	const pairs = "GenerateDataKey GenerateDataKeyPair GenerateDataKeyPairWithoutPlaintext GenerateDataKeyWithoutPlaintext"
	for _, c := range []struct{ spec, usage, level, actions string }{
		{"SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", "Use", "Decrypt DescribeKey Encrypt " + pairs + " ReEncryptFrom ReEncryptTo"},
		{"SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", "Encrypt", "DescribeKey Encrypt " + pairs + " ReEncryptTo"},
		{"SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", "Decrypt", "Decrypt DescribeKey ReEncryptFrom"},
		{"RSA_2048", "ENCRYPT_DECRYPT", "Encrypt", "DescribeKey Encrypt GetPublicKey ReEncryptTo"},
		{"RSA_2048", "ENCRYPT_DECRYPT", "Decrypt", "Decrypt DescribeKey GetPublicKey ReEncryptFrom"},
		{"ECC_NIST_P256", "SIGN_VERIFY", "Sign", "DescribeKey GetPublicKey Sign"},
		{"ECC_NIST_P256", "SIGN_VERIFY", "Verify", "DescribeKey GetPublicKey Verify"},
		{"HMAC_256", "GENERATE_VERIFY_MAC", "Sign", "DescribeKey GenerateMac"},
		{"HMAC_256", "GENERATE_VERIFY_MAC", "Verify", "DescribeKey VerifyMac"},
		{"ECC_NIST_P256", "KEY_AGREEMENT", "Use", "DeriveSharedSecret DescribeKey GetPublicKey"},
		{"ML_KEM_768", "ENCAPSULATE_DECAPSULATE", "Use", "Decapsulate DescribeKey Encapsulate GetPublicKey"},
		{"SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", "Admin", `CancelKeyDeletion CreateAlias DeleteAlias DescribeKey DisableKey DisableKeyRotation
			EnableKey EnableKeyRotation GetKeyLastUsage GetKeyPolicy GetKeyRotationStatus ListGrants ListKeyPolicies ListKeyRotations
			ListResourceTags PutKeyPolicy RevokeGrant RotateKeyOnDemand ScheduleKeyDeletion TagResource UntagResource UpdateAlias UpdateKeyDescription`},
	} {
		s.key = s.createKey(obj{"KeySpec": c.spec, "KeyUsage": c.usage, "Policy": policyOf(delegation)})
		s.change(strings.ToLower(c.level), "team pay")
		actions := `"Action":["kms:` + strings.Join(strings.Fields(c.actions), `","kms:`) + `"],"Resource":"*"`
		role := `,{"Sid":"KmsdShare` + c.level + `","Effect":"Allow","Principal":{"AWS":["` + iamARN + `role/kmsd-team/team-pay"]},` + actions + "}"
		members := `,{"Sid":"KmsdShare` + c.level + `Members","Effect":"Allow","Principal":{"AWS":"*"},` + actions +
			`,"Condition":{"StringEquals":{"kms:CallerAccount":"` + testkit.Account + `"},` +
			`"ForAnyValue:StringEquals":{"kmsd:PrincipalGroupIds":["` + s.groups["team pay"] + `"]}}}`
		wantSame(t, s.policy(), policyOf(delegation+role+members))
		s.wantVerdict(testkit.Root, strings.ToLower(c.level), "team pay", true)
		s.change("remove", "team pay")
		wantSame(t, s.policy(), policyOf(delegation))
	}
}

func TestLevelsAllowOnlyTheirCalls(t *testing.T) {
	s := newSite(t)
	for _, c := range []struct{ change, want string }{
		{"use", "Encrypt GenerateDataKey Decrypt ReEncrypt"}, {"encrypt", "Encrypt GenerateDataKey"}, {"decrypt", "Decrypt ReEncrypt"},
		{"admin", "Decrypt ReEncrypt PutKeyPolicy"}, {"remove admin", "Decrypt ReEncrypt"}, {"remove", ""}, {"admin", "PutKeyPolicy"}, {"remove", ""},
	} {
		s.change(c.change, "app job")
		all := strings.Fields("Encrypt GenerateDataKey Decrypt ReEncrypt PutKeyPolicy CreateGrant")
		got := slices.DeleteFunc(all, func(operation string) bool { return !s.can(s.callers["app job"], operation) })
		wantSame(t, strings.Join(got, " "), c.want)
	}
}

func TestRefusedChangesChangeNothing(t *testing.T) {
	s := newSite(t)
	s.change("admin", "user ann")
	s.change("use", "user bob", partner)
	service := s.Session(t, s.NewServiceRole(t, "s3", allowing("*", "")), "kmsd:account="+testkit.Account)
	before := s.policy()
	for _, c := range []struct {
		as                 testkit.Caller
		what, holder, code string
	}{
		{testkit.Root, "use", "user nobody", awstypes.CodeNotFound},
		{testkit.Root, "remove", "team nobody", awstypes.CodeNotFound},
		{testkit.Root, "use", "app bob", awstypes.CodeNotFound},
		{testkit.Root, "use", "account 999999999999", awstypes.CodeNotFound},
		{testkit.Root, "remove", "account 999999999999", awstypes.CodeNotFound},
		{testkit.Root, "use", "account " + testkit.Account, awstypes.CodeValidation},
		{testkit.Root, "use", "account *", awstypes.CodeValidation},
		{testkit.Root, "admin", partner, awstypes.CodeValidation},
		{testkit.Root, "sign", "user bob", awstypes.CodeValidation},
		{testkit.Root, "remove decrypt", "user bob", awstypes.CodeValidation},
		{s.callers["user ann"], "remove", "user ann", awstypes.CodeMalformedPolicy},
		{s.callers["user bob"], "admin", "user bob", awstypes.CodeAccessDenied},
		{testkit.Other, "use", "user bob", awstypes.CodeAccessDenied},
		{service, "use", "user bob", awstypes.CodeAccessDenied},
	} {
		s.wantCode(s.try(c.as, c.what, "app job", c.holder), c.code)
		wantSame(t, s.policy(), before)
	}
	s.key = s.Must(t, "DescribeKey", obj{"KeyId": "alias/aws/ssm"})["KeyMetadata"].(obj)["Arn"].(string)
	s.wantCode(s.try(testkit.Root, "use", "user bob"), awstypes.CodeAccessDenied)
	s.wantCode(s.call(testkit.Root, "CheckKeyShares", request(s.key, "use", "user bob")), awstypes.CodeValidation)
}

func TestOtherAccountsNamesAreRefusedAlike(t *testing.T) {
	s := newSite(t)
	for _, operation := range []string{"ChangeKeyShares", "CheckKeyShares"} {
		var messages []string
		for _, name := range []string{"zoe", "nobody"} {
			a := s.call(testkit.Root, operation, request(s.key, "use", "user arn:aws:iam::"+testkit.OtherAccount+":user/"+name))
			s.wantCode(a, awstypes.CodeValidation)
			messages = append(messages, strings.ReplaceAll(a.Refusal.Message, name, ""))
		}
		wantSame(t, messages[0], messages[1])
	}
	s.change("use", "app "+s.identities["team pay"].ARN(), "user "+s.identities["app job"].ARN())
	wantSame(t, s.shares(), []string{"app job use", "team pay use"})
	s.wantVerdict(testkit.Root, "use", "app "+s.identities["team pay"].ARN(), true, "belongs to team pay")
	foreign := s.NewIdentity(t, fsm.KindGroup, testkit.OtherAccount, "hidden")
	s.putPolicy(strings.Replace(s.policy(), s.groups["team pay"], foreign.ID, 1))
	wantSame(t, s.shares(), []string{"app job use", "team pay use"})
}

func TestFederatedUsersLackTheirIssuersTeams(t *testing.T) {
	s := newSite(t)
	issuer := s.addUser("user eve", testkit.Account, "eve", allowing("sts:*", ""))
	s.setTeams("user eve", "team pay")
	s.change("use", "team pay")
	for operation, want := range map[string]bool{"GetSessionToken": true, "GetFederationToken": false} {
		var out struct {
			Credentials struct{ AccessKeyId, SessionToken string }
		}
		a := s.Raw(t, issuer, "sts", operation, "Name=guest&Policy="+url.QueryEscape(allowing("kms:ListKeys", "")))
		if err := xml.Unmarshal(a.Raw, &out); err != nil {
			t.Fatal(a.Refusal, err)
		}
		session := testkit.Caller{AccessKey: out.Credentials.AccessKeyId, Token: awstypes.SessionToken(out.Credentials.SessionToken), Region: testkit.Region}
		wantSame(t, s.can(session, "Decrypt"), want)
	}
}

func TestReformattedSharesCanBeRemoved(t *testing.T) {
	s := newSite(t)
	s.change("decrypt", "team pay", partner)
	var document any
	text := strings.NewReplacer(`"kms:Decrypt","kms:DescribeKey"`, `"kms:describekey","kms:Decrypt"`, `{"AWS":"*"}`, `"*"`,
		`"Resource":"*"`, `"Resource":["*"]`, awstypes.RootARN(testkit.OtherAccount), testkit.OtherAccount).Replace(s.policy())
	_ = json.Unmarshal([]byte(text), &document)
	sorted, _ := json.MarshalIndent(document, "", "\t")
	s.putPolicy(string(sorted))
	s.change("remove", "team pay", partner)
	wantSame(t, strings.Contains(s.policy(), "KmsdShare"), false)
}

func TestEditedShareBlocksOnlyItsOwnChanges(t *testing.T) {
	s := newSite(t)
	s.change("decrypt", "user bob")
	original := s.policy()
	for _, edit := range [][2]string{
		{`"kms:Decrypt",`, ""}, {`"Resource":"*"`, `"Resource":"*"` + inShop}, {`"Effect":"Allow"`, `"Effect":"Deny"`},
		{`"AWS":[`, `"AWS":["*",`}, {`"AWS":[`, `"AWS":["` + s.identities[partner].ARN() + `",`},
	} {
		edited := strings.Replace(original, edit[0], edit[1], 1)
		s.putPolicy(edited)
		for _, a := range []testkit.Answer{s.try(testkit.Root, "remove", "user bob"), s.try(testkit.Root, "decrypt", "user ann")} {
			s.wantCode(a, awstypes.CodeValidation)
			wantSame(t, strings.Contains(a.Refusal.Message, "KmsdShareDecrypt"), true)
		}
		s.change("encrypt", "user ann")
		s.change("admin", "user bob")
		s.change("remove", "user ann", "user bob")
		wantSame(t, s.policy(), edited)
	}
}

func TestDeletedHoldersBlockNothingAndPassNothingOn(t *testing.T) {
	s := newSite(t)
	old := s.NewIdentity(t, fsm.KindUser, testkit.Account, "/kmsd-app/old")
	s.putPolicy(policyOf(delegation, statement("Allow", old.ARN(), "kms:Encrypt", "")))
	s.change("use", "app old", "user bob")
	s.iam("DeleteUser", "UserName=old")
	again := s.addUser("app old", testkit.Account, "/kmsd-app/old")
	wantSame(t, s.shares(), []string{"user bob use"})
	s.change("remove", "user bob")
	wantSame(t, s.policy(), policyOf(delegation, statement("Allow", old.ID, "kms:Encrypt", "")))
	wantSame(t, s.can(again, "Encrypt"), false)
}

func TestFullPolicyRefusesOnlyNewShares(t *testing.T) {
	s := newSite(t)
	s.change("use", "user ann", "user bob", "app job")
	text := s.policy()
	s.putPolicy(text + strings.Repeat(" ", 32768-len(text)))
	s.wantCode(s.try(testkit.Root, "use", partner), awstypes.CodeLimitExceeded)
	s.Change(t, s.identities["user ann"].ID, func(i *fsm.Identity) { i.Path = "/" + strings.Repeat("x", 200) + "/" })
	s.change("remove", "user bob")
	wantSame(t, s.can(s.callers["user bob"], "Decrypt"), false)
}

func TestLateRetryDoesNotUndoARemoval(t *testing.T) {
	s := newSite(t)
	s.wantCode(s.try(testkit.Root.As("first"), "use", "user bob"), "")
	s.change("remove", "user bob")
	s.wantCode(s.try(testkit.Root.As("first"), "use", "user bob"), "")
	wantSame(t, s.can(s.callers["user bob"], "Decrypt"), false)
}

func TestChangesAreAuditedAsPutKeyPolicy(t *testing.T) {
	s := newSite(t)
	denied := s.Record(t, s.try(s.callers["user bob"], "use", "user bob"))
	done := s.Record(t, s.try(testkit.Root, "use", "user bob"))
	for _, record := range []obj{denied, done} {
		got := []any{record["eventSource"], record["eventName"], record["readOnly"], record["resources"].([]any)[0].(obj)["ARN"]}
		wantSame(t, got, []any{"kms.amazonaws.com", "PutKeyPolicy", false, s.key})
	}
	wantSame(t, done["requestParameters"].(obj)["policy"], any(s.policy()))
}

// In each round, half of the users gain a share while the other half lose theirs.
func TestConcurrentChangesLoseNone(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		const writers = 24
		key := c.NewKey(0)
		name := func(i int) string { return fmt.Sprintf("u%02d", i) }
		for i := range writers {
			user := fsm.Identity{ID: fmt.Sprintf("AIDA%017d", i), Kind: fsm.KindUser, Account: testkit.Account, Name: name(i), Path: "/"}
			c.Apply(fsm.CreateIdentity{Identity: user})
		}
		for round := range 3 {
			var want []any
			var running sync.WaitGroup
			for i := range writers {
				what := "remove"
				if (i+round)%2 == 0 {
					what = "use"
					want = append(want, obj{"kind": "user", "name": name(i), "level": "use"})
				}
				running.Go(func() {
					if _, refusal := c.DoIn(i%3, testkit.Root, "kmsd", "ChangeKeyShares", request(key, what, "user "+name(i))); refusal != nil {
						t.Error(refusal)
					}
				})
			}
			running.Wait()
			for node := range 3 {
				got, _ := c.DoIn(node, testkit.Root, "kmsd", "ListKeyShares", obj{"keyId": key})
				wantSame(t, got["shares"], any(want))
			}
		}
	})
}
