//go:build drill

package integration_test

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/server/doctor"
)

// An operator runs only what kmsd doctor and its commands print. It adds credentials and answers.
type operator struct {
	*deployment
	installation
	workstation *member
	// gone is the answer to --gone, if that is asked. lost are the machines that no longer exist.
	gone string
	lost []*member
	// ran has the commands so far, and saw their output.
	ran, saw string
	// token is the last join token on the screen.
	token string
	// mustRestart is set once a command has said to restart the clients.
	mustRestart bool
}

// standIns replace the tools that only show something.
const standIns = `set -o pipefail
journalctl() { :; }
top() { :; }
ssh() { :; }
ping() { :; }
`

var (
	printedAction  = regexp.MustCompile(`(?m)^(?:Next|Then), on (.*):\n((?:  \S.*\n)+)`)
	printedRepeat  = regexp.MustCompile(`(?m)^    ((?:kmsd|aws) .*)$`)
	printedCustody = regexp.MustCompile(`(?m)^    On (.*):\n    (sudo kmsd .*)$`)
	printedToken   = regexp.MustCompile(`(?m)^kmsd1\.\S+$`)
	asksForMove    = regexp.MustCompile(`(?s)Once the comparison is clean, move the object out.*aws s3 cp (\S+)`)
	// sealIsMissed matches the messages of a command that has not opened a seal or a bucket as the service does.
	sealIsMissed   = regexp.MustCompile(`seal cannot be used|running as root|seal\.env`)
	asksForRepeats = regexp.MustCompile(`[Rr]un the commands above`)
)

// showScreen logs what the operator has seen, except for doctor's passed checks.
func (o *operator) showScreen() {
	if o.t.Failed() || testing.Verbose() {
		o.t.Logf("the operator's screen:\n%s", regexp.MustCompile(`(?m)^ok .*\n`).ReplaceAllString(o.saw, ""))
	}
}

// repair follows the advice that begins on a machine, until kmsd doctor is clean on every machine.
func (o *operator) repair(first *member) {
	o.t.Helper()
	machines := append([]*member{first}, o.members...)
	needsStep := func(m *member) bool { return !slices.Contains(o.lost, m) && !o.examine(m) }
	for round := 0; slices.ContainsFunc(machines, needsStep); round++ {
		if round == 20 {
			o.t.Fatalf("kmsd doctor is not clean after:\n%s", o.ran)
		}
		time.Sleep(2 * time.Second)
	}
	if o.mustRestart {
		o.mustRestart = false
		o.application().signIn(o.alive()[0])
	}
	if strings.Contains(o.ran, "--yes") || strings.Contains(o.ran, "--force") {
		o.t.Errorf("a command skips its question:\n%s", o.ran)
	}
}

// examine runs kmsd doctor and its next step. It reports whether there was nothing to do.
func (o *operator) examine(m *member) (clean bool) {
	o.restartExited()
	out, ok := o.shell(m, "sudo kmsd doctor")
	if o.gone != "" && strings.Contains(out, "--gone "+o.gone) {
		out, ok = o.shell(m, "sudo kmsd doctor --gone "+o.gone)
	}
	o.follow(m, out)
	return ok && !printedAction.MatchString(out)
}

// restartExited does what systemd does.
func (o *operator) restartExited() {
	for _, m := range o.members {
		if m.process == nil || m.runs() {
			continue
		}
		if code, _ := m.Wait(waitTimeout); code == codeRestart {
			o.start(m)
		}
	}
}

// follow runs the commands in a text that was printed on a machine.
func (o *operator) follow(here *member, out string) {
	if strings.Count(o.ran, "\n") > 60 {
		o.t.Fatalf("the advice does not end:\n%s", o.ran)
	}
	if asksForRepeats.MatchString(out) {
		o.repeat(here, out)
	} else if _, revocations, ok := strings.Cut(out, "LOST REVOCATIONS"); ok && strings.Contains(out, "First repeat") {
		o.repeat(here, revocations)
	}
	for _, action := range printedAction.FindAllStringSubmatch(out, -1) {
		m := o.machine(here, action[1])
		for command := range strings.SplitSeq(strings.TrimSpace(action[2]), " &&\n  ") {
			if !o.execute(m, command, out) {
				break
			}
		}
	}
}

func (o *operator) repeat(m *member, out string) {
	for _, command := range printedRepeat.FindAllStringSubmatch(out, -1) {
		if !strings.Contains(command[1], " --endpoint") {
			o.t.Fatalf("the command has no endpoint: %s", command[1])
		}
		o.shell(m, command[1])
	}
	for _, command := range printedCustody.FindAllStringSubmatch(out, -1) {
		o.shell(o.machine(m, command[1]), command[2])
	}
}

func (o *operator) machine(here *member, name string) *member {
	switch name {
	case "this machine":
		return here
	case "the new machine":
		return o.newMachine()
	case "your workstation":
		return o.workstation
	case "a node that serves":
		return o.alive()[0]
	}
	i := slices.IndexFunc(o.members, func(m *member) bool { return m.name == name || m.cluster == name })
	if i < 0 || slices.Contains(o.lost, o.members[i]) {
		o.t.Fatalf("there is no machine %q", name)
	}
	return o.members[i]
}

// fillIn replaces the placeholders that only the operator can know.
func (o *operator) fillIn(command string) string {
	if o.store != nil {
		command = strings.NewReplacer("STORE-PROFILE", "store", "STORE-URL", o.store.URL).Replace(command)
	}
	return strings.NewReplacer("RECOVERY-FILE", "recovery.txt", "NEW-KEY-FILE", "/media/other/seal.key").Replace(command)
}

// execute runs one command of a step, and what that prints. advice is the text that has the step.
func (o *operator) execute(m *member, command, advice string) (ok bool) {
	if strings.Contains(advice, "MEMBER:9500 stands for") {
		command = strings.ReplaceAll(command, "MEMBER:9500", o.alive()[0].cluster)
	}
	command = o.fillIn(command)
	switch {
	case command == doctor.EditSettings:
		o.editSeal(m)
		return true
	case command == doctor.FixRestart:
		m.stop()
		startAll(m)
		return true
	case strings.HasPrefix(command, "sudo systemctl stop"):
		if m.runs() {
			m.stop()
		}
		return true
	case strings.HasPrefix(command, "sudo systemctl start"):
		return o.startService(m, command, advice)
	case strings.Contains(command, "URL"):
		o.t.Fatalf("the command is not complete: %s", command)
	case strings.Contains(command, "-delete") && !strings.Contains(advice, "It can be discarded"):
		o.t.Fatalf("a wipe is advised before a clean comparison:\n%s", advice)
	}
	out, ok := o.shell(m, command)
	if !ok && strings.Contains(out, "pass --recovery-identity") {
		out, ok = o.shell(m, command+" --recovery-identity recovery.txt")
	}
	if ok && strings.Contains(command, " setup ") {
		o.startNew(m)
	}
	if object := asksForMove.FindStringSubmatch(advice); object != nil && strings.Contains(out, "It can be discarded") {
		o.mustRun(m, o.fillIn("aws s3 rm "+object[1]+" --profile STORE-PROFILE --endpoint-url STORE-URL")) // the workstation has its copy
	}
	if !strings.Contains(out, "--gone ") || o.gone == "" { // examine answers that question
		o.follow(m, out)
	}
	return ok
}

// startService is systemctl start, which fails on an empty disk.
func (o *operator) startService(m *member, command, advice string) (ok bool) {
	if m.runs() && m.isReady() {
		o.t.Errorf("the advice is to start %s, which serves:\n%s", m.name, advice)
	}
	if len(m.files("node.json")) == 0 {
		m.launch()
		m.exitsWith(codeNotConfigured)
		wantText(o.t, advice, "If a node does not start, run kmsd doctor there")
		o.examine(m)
		return false
	}
	o.start(m)
	if !strings.Contains(command, "--no-block") {
		startAll(m)
	}
	return true
}

func (o *operator) start(m *member) {
	supervise(m.name+" to run", func(m *member) bool { _, ok := m.tryStatus(); return ok }, m)
}

// codeTimedOut is the exit code of timeout(1).
const codeTimedOut = 124

// shell runs a command line on a machine as a user who may use sudo, and answers yes or pastes the token.
// It returns the standard output, followed by the rest after a failure.
func (o *operator) shell(m *member, line string) (out string, ok bool) {
	var stderr strings.Builder
	cmd := exec.CommandContext(o.t.Context(), scripts+"/on", m.dir, "timeout", fmt.Sprint(commandTimeout.Seconds()),
		"setpriv", "--reuid=drill", "--regid=drill", "--init-groups", "bash", "-c", standIns+o.completeSetup(m, line))
	cmd.Stdin = strings.NewReader("yes\n")
	if strings.Contains(line, "--token -") {
		cmd.Stdin = strings.NewReader(o.token + "\n")
	}
	cmd.Stderr = &stderr
	cmd.Env = []string{
		"HOME=" + home, "AWS_DEFAULT_REGION=us-east-1", "AWS_CA_BUNDLE=" + operatorCA,
		"AWS_ACCESS_KEY_ID=" + o.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + o.root.SecretAccessKey,
	}
	stdout, err := cmd.Output()
	o.token = cmp.Or(printedToken.FindString(string(stdout)), o.token)
	o.ran += m.name + "$ " + line + "\n"
	o.saw += "\n" + m.name + "$ " + line + "\n" + stderr.String() + string(stdout)
	if cmd.ProcessState.ExitCode() == codeTimedOut {
		o.t.Fatalf("the command does not end on %s: %s", m.name, line)
	}
	if found := sealIsMissed.FindString(stderr.String()); found != "" {
		o.t.Fatalf("on %s, %s says %q", m.name, line, found)
	}
	if err == nil && strings.Contains(stderr.String()+string(stdout), doctor.RestartClients) {
		o.mustRestart = true
	}
	if err != nil {
		return string(stdout) + stderr.String(), false
	}
	return string(stdout), true
}

func (o *operator) mustRun(m *member, line string) string {
	o.t.Helper()
	out, ok := o.shell(m, line)
	if !ok {
		o.t.Fatalf("the command fails on %s: %s", m.name, line)
	}
	return out
}

// wantCalmAdvice is the deployment's method for nodes on machines.
func (o *operator) wantCalmAdvice(during string, members ...*member) {
	o.t.Helper()
	for _, m := range members {
		out, _ := o.shell(m, "sudo kmsd doctor")
		m.wantCalm(during, out)
	}
}
