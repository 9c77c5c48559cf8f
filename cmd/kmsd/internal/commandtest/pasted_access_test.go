package commandtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// wantArguments checks how a shell splits the command that follows lead.
func wantArguments(t *testing.T, r result, lead string, want ...string) {
	t.Helper()
	if got := shellArguments(t, r.err, lead); !slices.Equal(got, want) {
		t.Errorf("after %q, got the arguments %q, want %q", lead, got, want)
	}
}

func TestPastedRotationOfADashedApplication(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const name = "--profile=prod"
		s.all(0, "team create --no-rights ops")
		created := s.app(0, "create --key shop --team ops -- "+name)
		wantArguments(t, created, "a member runs: ", "app", "rotate", "--env-file="+name+".env", "--", name)
		s.app(1, "rotate --finish --yes -- "+name, "run kmsd app rotate -- "+name+" first")
		first := s.app(0, "rotate -- "+name)
		s.app(1, "create --key shop -- "+name, "see kmsd app show -- "+name+",")

		endpoint := s.requireEndpointFlag()
		second := s.app(0, "rotate"+endpoint+" -- "+name)
		s.app(1, "rotate"+endpoint+" -- "+name, "run kmsd app rotate --finish -- "+name+",")
		s.runArguments(0, "", slices.Insert(shellArguments(t, second.err, "is in use, run: "), 2, "--yes")...)
		s.wantWorking(false, first)
		s.wantWorking(true, second)
	})
}

// zsh replaces a word that begins with "=" by the path of a program.
func TestAdviceQuotesANameWithALeadingEqualsSign(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.app(0, "create =ls --key shop")
		s.app(1, "create =ls --key shop", "kmsd app rotate '=ls' prints a new one")
		s.app(0, "create =job --key shop --issuer https://a.invalid --subject job --audience kmsd")
		s.app(1, "rotate =job", "kmsd app revoke '=job'\n")
		s.asUserWith("bob", nil, func() { s.app(3, "show =ls", "kmsd app update '=ls' --team TEAM\n") })
	})
}

func TestPastedAdviceOnADashedPerson(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "user create --no-rights -- -bob")
		invited := s.kmsd(0, "user rotate --invite --yes -- -bob")
		s.pasteAfter(invited, "To see what was read and set up: ")
		wantArguments(t, invited, "invite them again: ", "user", "delete", "--", "-bob")

		_, others, _ := strings.Cut(s.kmsd(1, "user block --yes --force --exact --issuer "+firstIssuer+" -- -bob").err, "these keep their access")
		wantArguments(t, result{err: others}, "\n  ", "user", "delete", "--", "-bob")

		s.do("iam:UpdateUser", appInput{"UserName": "-bob", "NewUserName": "--debug"}, nil)
		wantArguments(t, s.kmsd(1, "user show -- --debug"), "new name, run: ",
			"iam", "tag-user", "--user-name=--debug", "--tags", "Key=kmsd:user,Value=--debug")
	})
}

// The AWS CLI replaces a value that begins with file:// by the content of that file.
func TestAdviceRenamesAnApplicationOnlyToAName(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.app(0, "create shop --key shop")
		s.tagUser("shop", ownership.ApplicationTag, "-old")
		s.app(1, "show shop", "--new-user-name=-old ")
		s.tagUser("shop", ownership.ApplicationTag, "file://credentials")
		s.wantAbsent(s.app(1, "show shop", "leaves it alone"), "--new-user-name")
	})
}

func TestPastedRemedyForADashedTeamAndSecret(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("-a/b", s.key)
		s.kmsd(0, "key create far --region ap-south-1")
		replicas := []appInput{{"Region": "ap-south-1", "KmsKeyId": "alias/far"}}
		s.do("secretsmanager:ReplicateSecretToRegions", appInput{"SecretId": "-a/b", "AddReplicaRegions": replicas}, nil)
		endpoint := s.requireEndpointFlag()
		warned := s.kmsd(0, "team create --write-secrets=-a/"+endpoint+" -- -ops", "would keep the old value")
		s.wantAbsent(s.pasteAfter(warned, "that Region. Run: "), "Warning")
	})
}

func TestAdviceOnADashedPrefix(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		var out struct {
			ARN string `xml:"Policy>Arn"`
		}
		s.do("iam:CreatePolicy", appInput{"Path": ownership.PolicyPath, "PolicyName": "kmsd-own-us-east-1--x", "PolicyDocument": s.allowing("kms:ListKeys")}, &out)
		s.kmsd(2, "team create ops --policy "+out.ARN, "use --own=-x/\n")
	})
}
