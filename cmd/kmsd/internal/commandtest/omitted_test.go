package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// functionsFile registers functions, each written as NAME=ACCOUNT,ACCOUNT.
func functionsFile(t *testing.T, functions ...string) string {
	key := testtext.WriteFile(t, strings.Repeat("k", 32))
	var text strings.Builder
	for _, function := range functions {
		name, accounts, _ := strings.Cut(function, "=")
		fmt.Fprintf(&text, "arn:aws:lambda:us-east-1:111122223333:function:%s: {url: 'https://a.example', key-file: '%s', accounts: [%s]}\n", name, key, accounts)
	}
	return "rotation.functions=" + testtext.WriteFile(t, text.String())
}

func TestConfigSetAsksBeforeAListLosesAnEntry(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const postgres, mysql = "postgres=111122223333", "mysql=111122223333"
		const a, b = "a.example: {addresses: ['192.0.2.1:443']}\n", "b.example: {addresses: ['192.0.2.2:443']}\n"
		const moved, both = "a.example: {addresses: ['192.0.2.3:443']}\n", "a.example: {addresses: ['192.0.2.1:443', '192.0.2.3:443']}\n"
		file := func(setting, text string) string { return setting + "=" + testtext.WriteFile(t, text) }
		endpoint := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		set := func(setting string) string { return "config set " + setting + endpoint }
		for _, c := range []struct{ first, longer, shorter, lost, none string }{
			{functionsFile(t, postgres), functionsFile(t, postgres, mysql), functionsFile(t, mysql), "function:postgres", "rotation.functions=none"},
			{
				functionsFile(t, postgres), functionsFile(t, postgres+",444455556666"), functionsFile(t, postgres),
				"by the account 444455556666", "rotation.functions=none",
			},
			{file("xks.routes", a), file("xks.routes", a+b), file("xks.routes", strings.ToUpper(b[:1])+b[1:]), "the route a.example", "xks.routes=none"},
			{file("xks.routes", a), file("xks.routes", both), file("xks.routes", moved), "a.example's address 192.0.2.1:443", "xks.routes=none"},
			{"regions=" + testRegion, "regions=ap-south-1," + testRegion, "regions=" + testRegion, "the Region ap-south-1", "regions=all"},
			{
				file("throttle", "CreateAlias: 9"), file("throttle", "CreateAlias: 5\nDeleteAlias: 5"), file("throttle", "DeleteAlias: 9"),
				"the rate limit of CreateAlias", "throttle=aws",
			},
			{"throttle=off", "throttle=aws", file("throttle", "CreateAlias: 9"), "every other quota of AWS", "throttle=off"},
		} {
			s.all(0, set(c.first), set(c.longer), set(c.longer))
			before := s.kmsd(0, "config get --json"+endpoint).out
			s.line(cli.ExitUsage, "", set(c.shorter+" quota.aliases-per-key=7"), `removes:\n  [^\n]*`+c.lost+`\nTo keep`, "pass --yes")
			if after := s.kmsd(0, "config get --json"+endpoint).out; after != before {
				t.Errorf("%s: a refused command has changed the settings to %s", c.lost, after)
			}
			s.all(0, set(c.shorter+" --yes"), set(c.shorter), set(c.none))
		}
		s.all(0, set(file("xks.routes", a)), set(file("xks.routes", moved))) // a route's only address is no list
		s.asUserDenied(`["kmsd:GetConfig"]`, func() {
			s.kmsd(cli.ExitUsage, set("regions="+testRegion), "which you may not read")
			s.all(0, set("regions="+testRegion+" --yes"), set("regions=all"), set("lease.mode=on"))
		})
	})
}

func TestXKSSetAsksBeforeAListLosesAnEntry(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		other := s.newKey("other", appInput{})
		s.env["KMSD_ENDPOINT"] = s.env["AWS_ENDPOINT_URL"]
		s.all(0, "xks create archive --key shop",
			"xks set archive --key shop --key other --principal ec2.amazonaws.com --via s3.eu* --region eu-west-1", "xks set archive --rate 9")
		before := s.kmsd(0, "xks list --json").out
		for flags, lost := range map[string]string{
			"--key shop": "the key " + other, "--principal rds.amazonaws.com": "the principal ec2.amazonaws.com",
			"--via s3.eu-west-1*": "the service s3.eu*", "--region eu-west-2": "the Region eu-west-1",
		} {
			s.kmsd(cli.ExitUsage, "xks set archive "+flags, lost)
		}
		if after := s.kmsd(0, "xks list --json").out; after != before {
			t.Errorf("a refused command has changed the key store to %s", after)
		}
		s.all(0, "xks set archive --principal * --via s3.* --region eu-*", "xks set archive --key shop --yes")
		s.kmsd(0, "xks set archive --principal rds.amazonaws.com")
		s.wantAbsent(s.kmsd(0, "xks list --json", s.key), other)
		s.kmsd(cli.ExitRefused, "xks set missing --key shop", "does not exist")
	})
}
