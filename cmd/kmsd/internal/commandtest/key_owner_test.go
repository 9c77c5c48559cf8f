package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const ownerCanUse = "Its members can use, share and delete the key"

// twoOwners creates the teams pay and web, which own their names, and returns a member's credentials for each.
func (s *appSite) twoOwners() (pay, web result) {
	s.t.Helper()
	s.all(0, "team create pay --own pay/", "team create web --own web/")
	return s.kmsd(0, "user create bob --team pay"), s.kmsd(0, "user create eve --team web")
}

func (s *appSite) wantUse(want bool, credential result, key string) {
	s.t.Helper()
	if got := s.canEncrypt(credential, key); got != want {
		s.t.Errorf("can use %s: got %t, want %t", key, got, want)
	}
}

func TestHandOverWarnsOfTheFormerOwnersAccess(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		pay, _ := s.twoOwners()
		key := s.createdKey("pay/orders")
		s.wantAbsent(s.line(0, "", "key update pay/orders --tag kmsd:prefix=pay/eu/", ownerCanUse), "warning")
		s.wantAbsent(s.line(0, "", "key update pay/orders --tag kmsd:prefix=web/", ownerCanUse), "warning")
		for _, change := range []string{"--tag kmsd:prefix=web/", "--tag kmsd:prefix=none/ --json", "--remove-tag kmsd:prefix"} {
			for _, access := range []string{"team update pay --key pay/orders", "key share pay/orders --user bob"} {
				s.all(0, "key update pay/orders --tag kmsd:prefix=pay/", access)
				warned := s.line(0, "", "key update pay/orders "+change, "warning: team pay no longer owns the key", "still has access")
				s.wantUse(true, pay, key)
				s.followRemedy(warned)
				s.wantUse(false, pay, key)
			}
		}
	})
}

func TestHandOverWarnsEvenIfALaterStepFails(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --own pay/ --key shop", "key update shop --tag kmsd:prefix=pay/")
		s.asUserDenied(`["kms:UpdateKeyDescription"]`, func() {
			s.line(cli.ExitFailed, "", "key update shop --tag kmsd:prefix=web/ --description d", "team pay still has access", "Done so far: set tags")
		})
	})
}

func TestHandOverRemedyForAMemberOfBothTeams(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		_, web := s.twoOwners()
		key := s.createdKey("pay/orders")
		both := s.kmsd(0, "user create ada --team pay --team web")
		const remedy = "user update ada --remove-team web"
		s.line(0, "", "key update pay/orders --tag kmsd:prefix=web/", "member ada of team pay still has access", "Nothing to do if .*"+remedy)
		s.kmsd(0, remedy)
		s.wantUse(false, both, key)
		s.wantUse(true, web, key)
	})
}

func TestHandOverNamesReplicas(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.twoOwners()
		s.kmsd(0, "team update pay --own pay/ --region sa-east-1")
		key := s.newKey("orders", appInput{"MultiRegion": true, "Tags": ownerTag("pay/")})
		s.wantAbsent(s.line(0, "", "key show orders"), "other Regions")
		s.wantAbsent(s.line(0, "", "explain --who Decrypt shop"), "other Regions")
		replica := s.replicate(key)
		s.line(0, "", "key update "+replica+" --tag kmsd:prefix=pay/", ownerCanUse)
		warned := s.line(0, "", "key update orders --tag kmsd:prefix=web/", "team pay still has access to the related key in sa-east-1")
		s.line(0, "", "key show orders", "Not listed .*other Regions")
		s.line(0, "", "explain --who Decrypt orders", "Not listed: .*other Regions")
		s.followRemedy(warned)
		s.line(0, "", "key unshare orders --team pay")
	})
}

func TestHandOverChecksTheNewOwner(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		_, web := s.twoOwners()
		const handOver = "key update shop --tag kmsd:prefix=web/"
		s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": s.policyOnlyForRoot()}, nil)
		s.wantAbsent(s.line(0, "", handOver, "warning: its members lack", "admits neither it nor its IAM policies: every use", "kmsd key policy"), ownerCanUse, "lacks the share")
		s.wantUse(false, web, s.key)
		s.kmsd(0, "key alias shop web/shop")
		s.wantAbsent(s.line(0, "", "key create web/shop", "already exists"), ownerCanUse)

		s.kmsd(0, "key share shop --team web")
		warned := s.line(0, "", handOver, "eve.* cannot share", "eve.* cannot delete")
		s.wantAbsent(warned, ownerCanUse, "is refused")
		s.followRemedy(warned)
		s.denyDecrypt("arn:aws:iam::" + s.account + ":user/kmsd-user/eve")
		s.wantAbsent(s.line(0, "", handOver, "member eve of team web is refused by statement 2 .*Decrypt"), ownerCanUse)

		noDeletion := `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"kms:ScheduleKeyDeletion","Resource":"*"}}`
		s.do("iam:PutRolePolicy", appInput{"RoleName": "team-web", "PolicyName": "keep", "PolicyDocument": noDeletion}, nil)
		warned = s.line(0, "", "key create web/new", `\nsession team-web/\* cannot delete`)
		warned.err = strings.ReplaceAll(warned.err, "'", "")
		s.followRemedy(warned)
	})
}

func TestHandOverSaysWhatItCouldNotCheck(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		_, web := s.twoOwners()
		for _, denied := range []string{`["iam:ListPolicies"]`, `["kms:ListResourceTags"]`, `["kms:PutKeyPolicy", "kmsd:ExplainAccess"]`} {
			s.kmsd(0, "key update shop --tag kmsd:prefix=pay/")
			s.asUserDenied(denied, func() {
				s.wantAbsent(s.line(0, "", "key update shop --tag kmsd:prefix=web/", "Not checked .*former owner's access"), ownerCanUse)
			})
			s.wantUse(true, web, s.key)
		}
	})
}

func TestRemoveTagSaysThatNothingMatches(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "key update shop --tag kmsd:prefix=pay/ --tag cost=1")
		s.kmsd(0, "key update shop --remove-tag kmsd:prefix=pay/", "has no tag", "--remove-tag kmsd:prefix\n", "nothing to change")
		s.kmsd(0, "key update shop --remove-tag Cost", "has no tag", "--remove-tag cost\n", "nothing to change")
		s.do("kms:TagResource", appInput{"KeyId": s.key, "Tags": []appInput{{"TagKey": "a=b", "TagValue": "c"}}}, nil)
		s.kmsd(0, "key update shop --remove-tag a=b --remove-tag other", `has no tag "other"`, "removed tags")
		s.asUserDenied(`["kms:ListResourceTags"]`, func() { s.kmsd(0, "key update shop --remove-tag cost", "removed any such tags") })
		s.wantAbsent(s.kmsd(0, "key show shop", "pay/"), "cost", "a=b")
	})
}

func TestOwnerTagHasOneSpelling(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		pay, web := s.twoOwners()
		key := s.createdKey("pay/orders")
		s.line(0, "", "key update pay/orders --tag kmsd:Prefix=web/", ownerCanUse)
		s.wantUse(true, web, key)
		s.line(cli.ExitUsage, "", "key update pay/orders --tag kmsd:Prefix=pay/ --tag kmsd:prefix=web/", "two values")

		otherSpelling := appInput{"KeyId": key, "Tags": []appInput{{"TagKey": "KMSD:PREFIX", "TagValue": "pay/eu/"}}}
		s.do("kms:TagResource", otherSpelling, nil)
		s.wantUse(false, pay, key)
		s.wantUse(false, web, key)
		s.line(0, "", "key show pay/orders", "Owner +no team\n.*several spellings")
		s.wantAbsent(s.kmsd(0, "team update web --own web/ --dry-run"), "gets these keys")
		s.line(0, "", "key update pay/orders --tag kmsd:prefix=web/", ownerCanUse)
		s.wantUse(true, web, key)

		s.line(0, "", "key update pay/orders --remove-tag KMSD:PREFIX --tag kmsd:prefix=pay/")
		s.do("kms:TagResource", otherSpelling, nil)
		s.wantUse(true, pay, key)
		s.line(0, "", "key show pay/orders", "Owner +team pay\n")
		s.line(0, "", "key update pay/orders --remove-tag kmsd:prefix", "Owner +no team")
		s.wantUse(false, pay, key)
		s.line(0, "", "key update shop --tag kmsd:prefix=web", "Owner +no team", "as in web/")
		s.line(0, "", "key update shop --tag kmsd:prefix=", "Owner +no team")
	})
}

func TestTeamThatLosesManyKeysGetsACommandToListThem(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "team create pay --own pay/ --own other/")
		for i := range 22 {
			s.kmsd(0, fmt.Sprintf("key create pay/%02d", i))
		}
		s.kmsd(0, "team update pay --remove-own pay/ --dry-run", "pay/00", "pay/21")
		s.kmsd(0, "team update pay --remove-own pay/", "pay/19\n  and 2 more. To list the prefix, run: kmsd key list --prefix pay/ --region eu-test-1")
		s.kmsd(0, "key list --prefix pay/ --region eu-test-1", "pay/00", "pay/21")
	})
}
