package iamapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// An account has one alias, which is unique in the cluster. A new alias replaces the old one.
func TestAccountAliases(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	list := func(aliases string) step {
		return step{"ListAccountAliases", nil, "<ListAccountAliasesResult><AccountAliases>" + aliases + "</AccountAliases>" + truncated + "</ListAccountAliasesResult>"}
	}
	const pattern = "ValidationException: 1 validation error detected: Value 'a--b' at 'accountAlias' failed to satisfy constraint: Member must satisfy regular expression pattern: ^[a-z0-9]([a-z0-9]|-(?!-)){1,61}[a-z0-9]$"
	if got := ask(t, s, testkit.Other, "CreateAccountAlias", "AccountAlias", "prod"); got != "" {
		t.Errorf("another account: got %s", got)
	}
	walk(t, s, []step{
		list(""),
		{"DeleteAccountAlias", p("AccountAlias", "dev"), "NoSuchEntity: The account alias dev cannot be found."},
		{"CreateAccountAlias", p("AccountAlias", "a--b"), pattern},
		{"CreateAccountAlias", p("AccountAlias", "prod"), "EntityAlreadyExists: The account alias prod already exists."},
		{"CreateAccountAlias", p("AccountAlias", "dev-1"), ""},
		list("<member>dev-1</member>"),
		{"CreateAccountAlias", p("AccountAlias", "dev-1"), "EntityAlreadyExists: The account alias dev-1 already exists."},
		{"CreateAccountAlias", p("AccountAlias", "dev"), ""},
		list("<member>dev</member>"),
		{"UpdateAccountPasswordPolicy", nil, ""},
		list("<member>dev</member>"),
		{"DeleteAccountAlias", p("AccountAlias", "dev-1"), "NoSuchEntity: The account alias dev-1 cannot be found."},
		{"DeleteAccountAlias", p("AccountAlias", "dev"), ""},
		list(""),
	})
	for alias, valid := range map[string]bool{
		"a-b": true, "123": true, strings.Repeat("a", 63): true, "ab": false, strings.Repeat("a", 64): false, "-ab": false, "ab-": false, "aBc": false, "a.b": false,
	} {
		if got := ask(t, s, testkit.Root, "CreateAccountAlias", "AccountAlias", alias); (got == "") != valid {
			t.Errorf("%s: got %s", alias, got)
		}
	}
}

// What a call leaves out gets its default value, whatever the policy was before (AWS IAM:
// UpdateAccountPasswordPolicy).
func TestPasswordPolicies(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	get := func(policy string) step {
		return step{"GetAccountPasswordPolicy", nil, "<GetAccountPasswordPolicyResult><PasswordPolicy>" + policy + "</PasswordPolicy></GetAccountPasswordPolicyResult>"}
	}
	none := step{"GetAccountPasswordPolicy", nil, "NoSuchEntity: The Password Policy with domain name 111122223333 cannot be found."}
	walk(t, s, []step{
		none,
		{"DeleteAccountPasswordPolicy", nil, "NoSuchEntity: The account policy with name PasswordPolicy cannot be found."},
		{"CreateAccountAlias", p("AccountAlias", "dev"), ""},
		{"UpdateAccountPasswordPolicy", p("MinimumPasswordLength", "14", "RequireSymbols", "true", "RequireNumbers", "true", "RequireUppercaseCharacters", "true", "RequireLowercaseCharacters", "true",
			"AllowUsersToChangePassword", "true", "MaxPasswordAge", "90", "PasswordReusePrevention", "24", "HardExpiry", "false"), ""},
		get("<MinimumPasswordLength>14</MinimumPasswordLength><RequireSymbols>true</RequireSymbols><RequireNumbers>true</RequireNumbers><RequireUppercaseCharacters>true</RequireUppercaseCharacters>" +
			"<RequireLowercaseCharacters>true</RequireLowercaseCharacters><AllowUsersToChangePassword>true</AllowUsersToChangePassword><ExpirePasswords>true</ExpirePasswords>" +
			"<MaxPasswordAge>90</MaxPasswordAge><PasswordReusePrevention>24</PasswordReusePrevention><HardExpiry>false</HardExpiry>"),
		{"UpdateAccountPasswordPolicy", p("MinimumPasswordLength", "5"), "ValidationException: 1 validation error detected: Value '5' at 'minimumPasswordLength' failed to satisfy constraint: Member must have value greater than or equal to 6"},
		{"UpdateAccountPasswordPolicy", nil, ""},
		get("<MinimumPasswordLength>6</MinimumPasswordLength><RequireSymbols>false</RequireSymbols><RequireNumbers>false</RequireNumbers><RequireUppercaseCharacters>false</RequireUppercaseCharacters>" +
			"<RequireLowercaseCharacters>false</RequireLowercaseCharacters><AllowUsersToChangePassword>false</AllowUsersToChangePassword><ExpirePasswords>false</ExpirePasswords>"),
		{"DeleteAccountPasswordPolicy", nil, ""},
		none,
		{"ListAccountAliases", nil, "<ListAccountAliasesResult><AccountAliases><member>dev</member></AccountAliases>" + truncated + "</ListAccountAliasesResult>"},
	})
}

func TestAccountSummary(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.NewUser(t, testkit.Account, "alice")
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "bob")
	s.NewIdentity(t, fsm.KindUser, testkit.OtherAccount, "theirs")
	s.NewManagedPolicy(t, testkit.Account, "Read", readText)
	ask(t, s, testkit.Root, "CreatePolicyVersion", "PolicyArn", "arn:aws:iam::111122223333:policy/Read", "PolicyDocument", denyText)
	ask(t, s, testkit.Root, "CreateInstanceProfile", "InstanceProfileName", "box")
	got := ask(t, s, testkit.Root, "GetAccountSummary")
	for key, want := range map[string]string{
		"Users": "2", "Groups": "0", "Roles": "0", "Policies": "1", "PolicyVersionsInUse": "2", "InstanceProfiles": "1", "AccessKeysPerUserQuota": "2", "PolicySizeQuota": "6144",
		"UserPolicySizeQuota": "2048", "AccountAccessKeysPresent": "1", "AccountMFAEnabled": "0", "ServerCertificates": "0",
	} {
		if !strings.Contains(got, "<entry><key>"+key+"</key><value>"+want+"</value></entry>") {
			t.Errorf("%s is not %s in %s", key, want, got)
		}
	}
}
