package commandtest

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	shopOfWeb = "app create shop --read-secrets web/ --team web"
	shopOfPay = "app create shop --read-secrets pay/ --team pay"
)

// withShopOfWeb runs a test in which the team web runs the application shop, which has no access key yet.
func withShopOfWeb(t *testing.T, test func(t *testing.T, s *appSite)) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, name := range []string{"web/db", "web/mail", "pay/db"} {
			s.newSecret(name, "")
		}
		s.all(0, "team create pay --no-rights", "team create web --no-rights", shopOfWeb+" --exact")
		test(t, s)
	})
}

func (s *appSite) knownRow(credential result) string {
	return "! known to a former team " + s.exportsOf(credential)["AWS_ACCESS_KEY_ID"]
}

func TestExactGivesAFormerTeamNoNewRight(t *testing.T) {
	withShopOfWeb(t, func(t *testing.T, s *appSite) {
		bob, eve := s.kmsd(0, "user create bob --team pay"), s.kmsd(0, "user create eve --team web")
		var old, next result
		s.as(eve, func() { old = s.app(0, "rotate shop") })
		left := []string{s.knownRow(old), "! withheld: secret pay/"}
		moved := append(left, "- run by team web", "+ "+runByPay, "- secret web/")
		s.exact(cli.ExitDiffers, shopOfPay+" --dry-run", moved...)
		if got := s.exact(cli.ExitDiffers, shopOfPay, moved...); !strings.Contains(got.err, "kmsd app rotate shop --finish") {
			t.Errorf("got %q, want the way on", got.err)
		}
		s.wantReads(false, old, "web/db", "pay/db")
		s.leaves(shopOfPay, left...)

		s.as(bob, func() {
			s.wantDenied("iam:UntagUser", appInput{"UserName": "shop", "TagKeys": []string{"kmsd:former-team-keys"}})
			next = s.app(0, "rotate shop")
		})
		s.kmsd(cli.ExitDiffers, shopOfPay+" --exact", "Once the new access key is in use, run: kmsd app rotate shop --finish")
		s.do("iam:UpdateAccessKey", appInput{"UserName": "shop", "AccessKeyId": s.exportsOf(old)["AWS_ACCESS_KEY_ID"], "Status": "Inactive"}, nil)
		s.leaves(shopOfPay, left...)

		s.as(bob, func() { s.app(0, "rotate shop --finish --yes") })
		s.converges(shopOfPay, "+ secret pay/")
		s.wantReads(true, next, "pay/db")
		s.converges(shopOfPay+" --secret web/db", "+ secret web/db")
	})
}

func TestExactRemembersATeamThatLeftEarlier(t *testing.T) {
	for name, leave := range map[string]func(*appSite){
		"exact":       func(s *appSite) { s.app(cli.ExitDiffers, "create shop --exact --read-secrets web/") },
		"moved":       func(s *appSite) { s.app(0, "update shop --team pay --yes") },
		"taken back":  func(s *appSite) { s.app(0, "update shop --remove-team web") },
		"deleted":     func(s *appSite) { s.all(0, "team delete web --yes") },
		"interrupted": (*appSite).untagShop,
		"repeated":    func(s *appSite) { s.untagShop(); s.app(0, "update shop --remove-team web") },
	} {
		t.Run(name, func(t *testing.T) {
			withShopOfWeb(t, func(t *testing.T, s *appSite) {
				old := s.app(0, "rotate shop")
				leave(s)
				s.kmsd(cli.ExitDiffers, shopOfPay+" --exact")
				s.leaves(shopOfPay, s.knownRow(old), "! withheld: secret pay/")
				s.wantReads(false, old, "pay/db")

				s.app(0, "revoke shop --yes")
				next := s.app(0, "rotate shop")
				s.converges(shopOfPay, "+ secret pay/")
				s.wantReads(true, next, "pay/db")
			})
		})
	}
}

func (s *appSite) untagShop() {
	s.do("iam:UntagUser", appInput{"UserName": "shop", "TagKeys": []string{"kmsd:run-by"}}, nil)
}

func TestExactWithholdsNothingWithoutAFormerTeamsKey(t *testing.T) {
	withShopOfWeb(t, func(t *testing.T, s *appSite) {
		s.converges(shopOfPay, "- run by team web", "+ "+runByPay, "- secret web/", "+ secret pay/")
		app := s.app(0, "rotate shop")
		s.all(0, "app update shop --team pay --yes")
		s.converges(shopOfPay+" --secret web/db", "+ secret web/db")
		s.wantReads(true, app, "pay/db", "web/db")

		teamless := s.app(0, "create solo --no-rights")
		s.app(0, "update solo --remove-team web")
		s.converges("app create solo --read-secrets pay/ --team pay", "+ secret pay/", "+ "+runByPay)
		s.wantReads(true, teamless, "pay/db")
	})
}

func TestExactNarrowsTheRightsOfAFormerTeamsKey(t *testing.T) {
	withShopOfWeb(t, func(t *testing.T, s *appSite) {
		orders := s.createdKey("web/orders")
		s.app(0, "update shop --key web/ --create-keys web/ --write-parameters /web/ --parameter-path /tree --read-parameters /one")
		old := s.app(0, "rotate shop")
		const narrower = " --secret web/db --create-keys web/a/ --read-parameters /web/a --write-parameters /web/b/ --parameter-path /tree/a --key "
		const wider = " --write-secrets web/db --key pay/ --create-keys pay/ --parameter-path /one --write-parameters /tree/a --read-parameters /two --key "
		line := "app create shop" + narrower + orders + wider + s.key
		s.kmsd(cli.ExitDiffers, line+" --exact")
		s.leaves(line, s.knownRow(old), "! withheld: writable secret web/db", "! withheld: keys below pay/", "! withheld: creates keys below pay/",
			"! withheld: parameter path /one", "! withheld: writable parameter /tree/a", "! withheld: parameter /two", "! withheld: key shop")
		s.exact(cli.ExitDiffers, "app create shop"+narrower+orders, s.knownRow(old), "- parameter /one")
		s.wantReads(true, old, "web/db")
		s.wantReads(false, old, "web/mail")
		s.wantUse(true, old, orders)
		s.wantUse(false, old, s.key)
	})
}

func TestExactKeepsTheRightsThatAWithheldOneIncludes(t *testing.T) {
	withShopOfWeb(t, func(t *testing.T, s *appSite) {
		cards := s.createdKey("pay/cards")
		s.app(0, "update shop --secret pay/db --key pay/cards --key shop")
		old := s.app(0, "rotate shop")
		const line = shopOfPay + " --write-secrets web/ --key pay/"
		left := []string{s.knownRow(old), "! withheld: secret pay/", "! withheld: writable secret web/", "! withheld: keys below pay/"}
		s.exact(cli.ExitDiffers, line, append(left, "- run by team web", "+ "+runByPay, "- key shop")...)
		s.leaves(line, left...)
		s.newSecret("pay/mail", "")
		s.wantReads(true, old, "pay/db", "web/db")
		s.wantReads(false, old, "pay/mail")
		s.wantUse(true, old, cards)
		s.wantUse(false, old, s.key)

		s.app(0, "revoke shop --yes")
		s.converges(line, "+ secret pay/", "+ writable secret web/", "+ keys below pay/", "- secret pay/db", "- secret web/", "- key pay/cards")
	})
}

func TestExactNoticesAnAccessKeyFromDuringTheMove(t *testing.T) {
	withShopOfWeb(t, func(t *testing.T, s *appSite) {
		var created struct {
			ID string `xml:"AccessKey>AccessKeyId"`
		}
		var once sync.Once
		var lists int
		proxy := s.proxyThrough(func(action string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if action == "ListAccessKeys" {
				lists++
			}
			if action == "UntagUser" && lists == 2 { // after the comparison under the lock
				once.Do(func() { s.do("iam:CreateAccessKey", appInput{"UserName": "shop"}, &created) })
			}
			node.ServeHTTP(w, r)
		})
		s.kmsd(cli.ExitFailed, shopOfPay+" --exact --endpoint "+proxy, "created meanwhile", "Repeat the command")
		s.exact(cli.ExitDiffers, shopOfPay, "! known to a former team "+created.ID, "! withheld: secret pay/", "- secret web/", "+ "+runByPay)
	})
}
