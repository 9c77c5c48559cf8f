package commandtest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// onTerminal runs a command with both of its outputs on a terminal, and checks all that it prints.
func (s *appSite) onTerminal(line, pattern string) string {
	s.t.Helper()
	time.Sleep(time.Second) // the request quotas
	out := newScreen(s.t)
	run(s.t.Context(), strings.Fields(line), s.process(out, out))
	text := string(out.Bytes())
	if !regexp.MustCompile(pattern).MatchString(text) {
		s.t.Errorf("%s: want %q, got:\n%s", line, pattern, text)
	}
	return text
}

func TestTerminalsGetADenialInOneSentence(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("web/db", s.key)
		s.putParameter("/web/host", s.key)
		s.kmsd(0, "team create pay --own pay/")
		s.createdKey("pay/orders")
		file := s.valueFlag(s.line(0, "hello", "encrypt --key shop").out)[len(" --file "):]
		bob := s.kmsd(0, "user create bob --team pay")
		for line, sentence := range map[string]string{
			"key show shop":                   "see the key shop",
			"decrypt " + file:                 "decrypt with this key",
			"key update pay/orders --tag a=b": "tag the key pay/orders",
			"secret get web/db":               "read the secret web/db",
			"parameter get /web/host":         "read the parameter /web/host",
			"user list":                       "call iam:ListUsers",
			"members":                         "call kmsd:ListMembers",
		} {
			var text string
			s.as(bob, func() {
				text = s.onTerminal(line, "^kmsd: (.*: )?user bob may not "+sentence+`[^\n:]*\.\n  Ask an administrator, who can see why with: kmsd .*\n$`)
			})
			_, command, _ := strings.Cut(text, "with: kmsd ")
			s.want(0, `(?s).*Decision +denied.*`, "", strings.Fields(strings.ReplaceAll(command, "'", ""))...)
		}
		s.as(bob, func() {
			s.onTerminal("key create orders", `^kmsd: user bob may not create this key\.\n.*--own PREFIX/\n$`)
			s.onTerminal("key share pay/orders --user bob", `^kmsd: user bob may not make this change .* of the key pay/orders\.\n  Members can share .* with applications`)
			s.onTerminal("secret put db"+s.valueFlag("v"), `^kmsd: user bob may not .* the secret db\.\n.*their team's prefixes`)
			s.onTerminal("key list", `^NAME .*\npay/orders +AES-256 .*\nNot shown: 1 key that you may not see\.[^\n]*\n$`)
			if shown := s.onTerminal("key show pay/orders", `Owner +the team that owns pay/`); strings.Contains(shown, "not authorized") {
				t.Errorf("got %s", shown)
			}
		})
	})
}

func TestUserListShowsOpenInvitations(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.invite("bob")
		s.onTerminal("user list", `\nbob \(invited\) +\S+ +shop +- `)
		s.do("iam:PutUserPolicy", appInput{"UserName": "bob", "PolicyName": "kmsd-person", "PolicyDocument": s.allowing("*")}, nil)
		s.kmsd(0, "user list", "inline policy kmsd-person")
	})
}

func TestWhoamiNamesTheTeamOfASession(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.as(s.ownersOf("pay/")[1], func() { s.onTerminal("whoami", `\nTeams +shop `) })
	})
}
