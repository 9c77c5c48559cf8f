//go:build slow

package migration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// An operator follows the page in a shell with both profiles.
type operator struct {
	*testing.T
	aws, kmsd *side
	// from and to are the same two, in the current direction.
	from, to *side
	proxy    *awsProxy
	dir      string
	env      []string
	// addresses replaces the page's addresses with the test's.
	addresses *strings.Replacer
}

func newOperator(t *testing.T) *operator {
	o := &operator{T: t, dir: t.TempDir()}
	o.kmsd = newSide(t, "kmsd", realcluster.Start(t, 1))
	binary := o.kmsd.cluster.Binary
	o.aws = newSide(t, "aws", realcluster.StartWith(t, 1, realcluster.Options{Binary: binary}))
	o.proxy = newAWSProxy(o.aws)
	o.aws.endpoint = o.proxy.listen("")
	o.from, o.to = o.aws, o.kmsd

	addresses := []string{"https://kms.example.com", o.kmsd.endpoint}
	for _, service := range []string{"kms", "secretsmanager", "ssm", "sts"} {
		addresses = append(addresses, "https://"+service+".us-east-1.amazonaws.com", o.proxy.listen(service))
	}
	o.addresses = strings.NewReplacer(addresses...)
	o.env = []string{
		"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"), "HOME=" + o.dir, "LANG=C.UTF-8", "AWS_PAGER=",
		// A program that overlooks its endpoint must fail, and not call Amazon.
		"HTTPS_PROXY=" + o.proxy.listen("nothing"), "NO_PROXY=127.0.0.1", "AWS_EC2_METADATA_DISABLED=true",
	}
	o.write(".aws/config", o.kmsd.profile(root)+o.aws.profile(root))
	return o
}

// turnBack prepares the way back. From then on, AWS has only the endpoints that the page lists.
func (o *operator) turnBack() {
	profile := strings.Replace(o.aws.profile(root), o.aws.endpoint, o.proxy.listen("nothing"), 1)
	o.write(".aws/config", o.kmsd.profile(root)+profile+manual.Block(o, o.section("## The way back"), "ini"))
	o.from, o.to = o.kmsd, o.aws
	o.nameKeys()
}

func (o *operator) nameKeys() {
	o.env = append(o.env, "OLD="+o.from.key("shop"), "NEW="+o.to.key("shop"))
}

// section returns the page's text between the heading with this beginning and the next one, with
// the test's addresses and the profiles of the current direction.
func (o *operator) section(heading string) string {
	o.Helper()
	_, text, found := strings.Cut("\n"+manual.Read(o, manual.MigrateFromAWS), "\n"+heading)
	if !found {
		o.Fatalf("the page has no heading %q", heading)
	}
	text, _, _ = strings.Cut(text, "\n##")
	text = o.addresses.Replace(text)
	if strings.Contains(text, "amazonaws.com") {
		o.Fatalf("%s has an address that the test does not replace", heading)
	}
	pairs := []string{"migrate aws", "migrate aws --quota-percent 100000"}
	for _, setting := range []string{"-profile ", "AWS_PROFILE=", "aws_profile: "} {
		pairs = append(pairs, setting+"aws", setting+o.from.name, setting+"kmsd", setting+o.to.name)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func (o *operator) steps(heading string) []manual.Step {
	o.Helper()
	return manual.Steps(o.section(heading))
}

// prelude has the page's settings. Debian's AWS CLI ignores a profile's endpoint.
func (o *operator) prelude() string {
	return manual.Block(o, o.section("# Migrate from AWS"), "sh") +
		fmt.Sprintf("aws() { /usr/bin/aws --endpoint-url %s \"$@\"; }\n", o.from.endpoint)
}

// follow runs commands of the page. It ends the test after a failure, because later steps build on them.
func (o *operator) follow(steps ...manual.Step) {
	o.Helper()
	manual.Shell{Dir: o.dir, Env: o.env, Prelude: o.prelude()}.Run(o, steps)
	if o.Failed() {
		o.FailNow()
	}
}

func (o *operator) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(o.Context(), "bash", "-ec", o.prelude()+script)
	cmd.Dir = o.dir
	cmd.Env = slices.Clone(o.env)
	return cmd
}

// run returns the standard output of a script that must succeed.
func (o *operator) run(script string) string {
	o.Helper()
	var log strings.Builder
	cmd := o.command(script)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		o.Fatalf("%s: %v\n%s%s", script, err, out, &log)
	}
	return string(out)
}

// wantFailure returns all output of a script that must fail and print a reason.
func (o *operator) wantFailure(script, reason string) string {
	o.Helper()
	out, err := o.command(script).CombinedOutput()
	if err == nil || !strings.Contains(string(out), reason) {
		o.Fatalf("%s: %v, want a failure with %q\n%s", script, err, reason, out)
	}
	return string(out)
}

func (o *operator) wantOutput(script, want string) {
	o.Helper()
	if got := o.run(script); got != want {
		o.Fatalf("%s prints %q, want %q", script, got, want)
	}
}

func (o *operator) write(name, text string) {
	path := filepath.Join(o.dir, name)
	check(o.T, os.MkdirAll(filepath.Dir(path), 0o700))
	check(o.T, os.WriteFile(path, []byte(text), 0o600))
}

// await polls done, and fails as soon as the program exits.
func (o *operator) await(d *realcluster.Daemon, what string, done func() bool) {
	o.Helper()
	realcluster.Until(o, what, func() bool {
		if !d.Running() {
			o.Fatalf("the program has exited before %s", what)
		}
		return done()
	})
}
