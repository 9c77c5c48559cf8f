//go:build slow

package migration

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

func TestMoveAndBack(t *testing.T) {
	s := startShop(t)
	s.wantAccess(s.aws)

	s.kmsd.createUsers()
	s.write("shop.config.new", s.aws.profile("shop")+s.kmsd.profile("shop"))
	s.run("mv shop.config.new shop.config")
	s.followForPrograms("## 1.")
	s.createKeys()
	s.nameKeys()
	s.followForPrograms("### Restore the other rights")
	s.kmsd.grantAccess()

	s.copyResourcePolicy()
	s.copyValuesAndFiles(s.steps("## 3."))

	reader := manual.Block(t, s.section("## 4."), "python")
	s.write("reader.py", strings.Replace(reader, "1234abcd-12ab-34cd-56ef-1234567890ab", path.Base(s.kmsd.key("shop")), 1))
	s.deploy(s.aws, readBoth)
	s.step(s.steps("## 4."))

	s.change(s.kmsd, "shop/db", "rotated-in-kmsd") // it must survive the catch-up, and later reach AWS
	s.finishMove()

	s.change(s.kmsd, "shop/new", "created-in-kmsd")
	s.aws.setEnabled(true, bothKeys...)
	s.turnBack()
	steps := s.steps("## 3.")
	steps[0].Command = strings.Replace(steps[0].Command, "shop/", "--update shop/", 1)
	s.copyValuesAndFiles(steps)
	s.deploy(s.kmsd, readBoth)
	s.finishMove()

	s.stop(s.instance)
	t.Logf("the service has read %d rows and written %d, in %d rounds",
		strings.Count(s.log, "read "), strings.Count(s.log, "wrote "), strings.Count(s.log, "round "))
}

// startShop returns a running service that knows only AWS.
func startShop(t *testing.T) *shop {
	s := &shop{operator: newOperator(t), values: map[string]string{}, programValues: map[string]string{}}
	s.home = s.aws
	s.aws.createUsers()
	s.aws.createValues()
	s.aws.grantAccess()
	s.createPrograms()
	for name := range valueKeys {
		s.values[name] = name
	}
	s.write("shop.config", s.aws.profile("shop"))
	s.createOrders()
	s.deploy(s.aws, readHome)
	return s
}

// step runs commands of the page, and lets the service work after each.
func (s *shop) step(commands []manual.Step) {
	s.Helper()
	if len(commands) == 0 {
		s.Fatal("the step has no commands")
	}
	for _, c := range commands {
		s.follow(c)
		s.wantTraffic(c.Command)
	}
}

func (s *shop) change(at *side, name, value string) {
	at.put(name, value)
	s.values[name] = value
}

// copyResourcePolicy follows the plan's advice for the secret whose policy has a Deny.
func (s *shop) copyResourcePolicy() {
	migrate := strings.TrimSpace(s.steps("## 3.")[0].Command)
	const oneName = "--overwrite --only secrets --exact shop/admin"
	plan := s.wantFailure(migrate+" --dry-run", oneName)
	for _, advice := range regexp.MustCompile(`kmsd api .*`).FindAllString(plan, -1) {
		s.run(advice)
	}
	s.run(strings.Replace(migrate, "shop/", oneName+" --yes", 1))
}

func (s *shop) copyValuesAndFiles(commands []manual.Step) {
	s.step(commands)
	s.wantFiles(s.from)
	s.wantFiles(s.to)
}

// finishMove runs the steps 5 to 7, and checks everything while the old keys are disabled.
func (s *shop) finishMove() {
	s.change(s.from, "shop/api", "api-from-"+s.from.name)
	s.change(s.from, "/shop/token", "token-from-"+s.from.name)
	for name := range s.programValues {
		s.programValues[name] = "from-" + s.from.name
		s.from.put(name, s.programValues[name])
	}
	s.step(s.steps("## 5."))
	s.deploy(s.to, readBoth)
	want := "rotated-in-kmsd api-from-" + s.from.name + " token-from-" + s.from.name
	if got := s.wantTraffic("the switch"); got != want {
		s.Fatalf("the service reads %q at %s, want %q", got, s.to.name, want)
	}

	for _, db := range databases {
		s.rewrapRows(db)
	}
	s.step(s.steps("## 6."))

	s.step(s.steps("## 7."))
	s.wantFailure("echo hello | kmsd encrypt --key shop --profile "+s.from.name, "is disabled")
	s.from.setEnabled(false, "payments")
	s.deploy(s.to, readHome)
	for _, db := range databases {
		s.wantOrders(db)
	}
	s.wantFiles(s.to)
	s.wantOutput(`for file in *.enc; do kmsd inspect $file; done | grep -o 'arn:.*' | sort -u`, s.to.key("shop")+"\n")
	s.wantAccess(s.to)
}

// wantFiles checks that one side alone decrypts every file.
func (s *shop) wantFiles(at *side) {
	s.wantOutput("for file in *.enc; do kmsd decrypt --profile "+at.name+" $file; done", s.run("printf %s *.enc"))
}
