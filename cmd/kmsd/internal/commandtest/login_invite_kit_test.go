package commandtest

import (
	"context"
	"net"
	"strings"
	"sync/atomic"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/invitation"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// An invitee is a member of the team "shop", with an invitation and an empty laptop.
type invitee struct {
	*servedNode
	site      *appSite
	name, url string
	word      string
}

func (s *appSite) invite(name string) *invitee {
	s.t.Helper()
	s.kmsd(0, "team create shop --key shop")
	word := s.kmsd(0, "user create "+name+" --team shop --invite").out
	return &invitee{s.newLaptop(), s, name, s.env["AWS_ENDPOINT_URL"], word}
}

// onAnotherLaptop returns somebody else who has the same invitation.
func (p *invitee) onAnotherLaptop() *invitee {
	return &invitee{p.site.newLaptop(), p.site, p.name, p.url, p.word}
}

func (p *invitee) accept() result { return p.runWithInput(p.word, "login", p.url) }

func (p *invitee) mustAccept() {
	p.t.Helper()
	p.wantPrinted(p.accept(), cli.ExitOK, "Saved the profile kmsd for .*/"+p.name)
}

// credential returns an access key as if a command had printed it.
func (p *invitee) credential(id, secret string) result {
	return result{out: "AWS_ACCESS_KEY_ID=" + id + "\nAWS_SECRET_ACCESS_KEY=" + secret + "\nAWS_ENDPOINT_URL=" + p.url +
		"\nAWS_CA_BUNDLE=" + p.site.created.CAFile + "\nAWS_REGION=" + testRegion + "\n"}
}

func (p *invitee) invitedKey() result {
	i, err := invitation.Parse(p.word)
	mustWork(p.t, err)
	return p.credential(i.AccessKeyID, i.SecretAccessKey)
}

func (p *invitee) savedKey() result {
	profile, err := kmsclient.FindProfileFiles(func(name string) string { return p.env[name] }).Read(p.t.Context(), "kmsd")
	mustWork(p.t, err)
	return p.credential(profile.Credentials.AccessKeyID, profile.Credentials.SecretAccessKey)
}

// wantOnlySavedKey checks that the user has one access key, which is saved and works, and no open invitation.
func (p *invitee) wantOnlySavedKey() {
	p.t.Helper()
	p.site.wantWorking(true, p.savedKey())
	shown := p.site.kmsd(0, "user show "+p.name)
	if strings.Count(shown.out, "AKIA") != 1 || strings.Contains(shown.out, "Status") {
		p.t.Errorf("want one access key and no invitation, got:\n%s", shown.out)
	}
}

// A hookedNetwork calls a function before each connection. A login opens one for each call.
type hookedNetwork struct {
	cli.Network
	before func()
}

func (n hookedNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	n.before()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return n.Network.Dial(ctx, address)
}

// runUntil runs a command, and calls event before its connection with the given number. It reports whether it got that far.
func (p *invitee) runUntil(number int32, event func(cancel func()), input string, args ...string) (code int, reached bool) {
	ctx, cancel := context.WithCancel(p.t.Context())
	defer cancel()
	var out testtext.Buffer
	var count atomic.Int32
	process := p.process(&out, &out)
	process.Stdin = strings.NewReader(input)
	process.Network = hookedNetwork{process.Network, func() {
		if count.Add(1) == number {
			event(cancel)
		}
	}}
	code = run(ctx, args, process)
	return code, count.Load() >= number
}
