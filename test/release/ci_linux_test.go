package release_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kmsd/kmsd/test/kit/manual"
)

const (
	sampleGate = `step_good() { echo "seed=${KMSD_TEST_SEED:-none}."; }`
	sampleSlow = `
step_first() { false; echo "after an error"; }
step_unit() { printf '%s\n' '--- FAIL: TestA' '    the cause'; false; }
`
	sampleRelease = `
step_killed() { kill $$; }
step_empty() { go() { echo 'ok pkg 0.1s [no tests to run]'; }; tests; }
`
)

// runCI runs .ci/run with the sample tiers.
func runCI(t *testing.T, args string, env ...string) (output string, passed bool) {
	t.Helper()
	files := fstest.MapFS{
		"tiers/gate":    {Data: []byte(sampleGate + "\n")},
		"tiers/slow":    {Data: []byte(sampleSlow)},
		"tiers/release": {Data: []byte(sampleRelease)},
	}
	for _, name := range []string{"run", "env", "install", "gotest"} {
		files[name] = &fstest.MapFile{Data: []byte(manual.Read(t, ".ci/"+name))}
	}
	dir := filepath.Join(t.TempDir(), ".ci")
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{filepath.Join(dir, "run")}, strings.Fields(args)...)...)
	cmd.Env = append(env, "PATH="+os.Getenv("PATH"), "HOME="+dir)
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

func TestCIReportsEveryFailure(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"":           "== all steps passed",
		"first good": "== FAILED. The remaining steps: .ci/run first\n",
		"good empty": "== FAILED. The remaining steps: .ci/run empty\n",
		"slow gate":  "== FAILED. The remaining steps: .ci/run first unit\n",
		"good unit":  "of a core\n--- FAIL: TestA\n    the cause\n== FAILED",
	} {
		out, passed := runCI(t, args)
		if !strings.Contains(out, want) || passed == strings.Contains(want, "FAILED") {
			t.Errorf("%s: passed is %t, want %q:\n%s", args, passed, want, out)
		}
		if !strings.Contains(out, "seed=none.") || strings.Contains(out, "after an error") {
			t.Errorf("%s: the wrong commands ran:\n%s", args, out)
		}
	}
}

func TestCIRejectsUnknownSteps(t *testing.T) {
	t.Parallel()
	out, passed := runCI(t, "good typo")
	if passed || !strings.Contains(out, `no tier or step "typo"`) || strings.Contains(out, "seed=") {
		t.Errorf("passed is %t:\n%s", passed, out)
	}
}

func TestFullCIDrawsASeed(t *testing.T) {
	t.Parallel()
	seed := func(env ...string) string {
		out, _ := runCI(t, "good", append(env, "KMSD_TEST_FULL=1")...)
		_, rest, _ := strings.Cut(out, "seed=")
		seed, _, _ := strings.Cut(rest, ".")
		return seed
	}
	if first, second, given := seed(), seed(), seed("KMSD_TEST_SEED=5"); first == second || given != "5" {
		t.Errorf("got the seeds %s, %s and %s, want two different ones and 5", first, second, given)
	}
}

func TestInterruptedCINamesItsSeedAndRemainingSteps(t *testing.T) {
	t.Parallel()
	out, passed := runCI(t, "first good killed unit", "KMSD_TEST_FULL=1", "KMSD_TEST_SEED=5")
	const want = "KMSD_TEST_FULL=1 KMSD_TEST_SEED=5 .ci/run first killed unit\n"
	if passed || !strings.Contains(out, want) {
		t.Errorf("passed is %t, want %q:\n%s", passed, want, out)
	}
}
