package clients_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/manual"
)

// step is a command of a tour and what the page shows below it.
type step struct{ command, shown string }

// readTour returns the commands of a page's "console" blocks in their order. A command continues
// on the next line after a backslash or a pipe, and while a single quote is open.
func readTour(page string) (steps []step) {
	for _, block := range regexp.MustCompile("(?ms)^```console\n(.*?)^```").FindAllStringSubmatch(page, -1) {
		continued := false
		for line := range strings.Lines(block[1]) {
			command, begins := strings.CutPrefix(line, "$ ")
			switch {
			case begins:
				steps = append(steps, step{command: command})
			case continued:
				steps[len(steps)-1].command += line
			case strings.TrimSpace(line) != "" && line[0] != '#':
				steps[len(steps)-1].shown += line
			}
			continued = (begins || continued) && (strings.HasSuffix(line, "\\\n") || strings.HasSuffix(line, "|\n") ||
				strings.Count(steps[len(steps)-1].command, "'")%2 != 0)
		}
	}
	return steps
}

// needsRecentCLI matches the commands that Debian's AWS CLI does not have.
var needsRecentCLI = regexp.MustCompile(`--rotation-period-in-days|rotate-key-on-demand|list-key-rotations`)

// TestTour runs each page's commands in one shell with the AWS CLI. Every command must print the
// output shown below it, and succeed unless that output is an error.
func TestTour(t *testing.T) {
	t.Parallel()
	for _, page := range []struct{ name, section, region string }{
		{manual.Readme, "Quick start", "eu-west-3"},
		{manual.Keys, "", "af-south-1"},
		{manual.Services, "", "mx-central-1"},
		{manual.Federation, "", "eu-south-2"},
	} {
		t.Run(page.name, func(t *testing.T) {
			t.Parallel()
			text := manual.Read(t, page.name)
			if page.section != "" {
				text = manual.Section(t, page.name, page.section)
			}
			steps := readTour(text)
			if len(steps) < 3 {
				t.Errorf("the page has %d commands", len(steps))
			}
			if _, recent := onPath("aws", debianCLI); !recent {
				steps = slices.DeleteFunc(steps, func(s step) bool { return needsRecentCLI.MatchString(s.command) })
			}
			runTour(t, steps, page.region)
		})
	}
}

func runTour(t *testing.T, steps []step, region string) {
	t.Helper()
	const end = "\n-- ended with "
	// Not every version of the CLI knows AWS_ENDPOINT_URL.
	script := "exec 2>&1\nset -o pipefail\naws() { command aws --endpoint-url \"$AWS_ENDPOINT_URL\" \"$@\"; }\n" +
		"kmsd() { " + binaryPath + " \"$@\"; }\n"
	for _, s := range steps {
		script += s.command + "printf '" + strings.ReplaceAll(end, "\n", `\n`) + "%d\\n' $?\n"
	}
	script = strings.NewReplacer(
		"http://127.0.0.1:9401", dev.endpoints[1], "http://127.0.0.1:9402", dev.endpoints[2], "go run ./cmd/kmsd", binaryPath,
		"eu-west-1", "il-central-1", // each test has its own Regions
	).Replace(script)
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
	// Version 1 of the CLI would fetch a parameter that is a URL, wherever that leads.
	config := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(config, []byte("[default]\ncli_follow_urlparam = false\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd.Dir, cmd.Env = t.TempDir(), dev.environment(region, "AWS_PAGER=", "AWS_CONFIG_FILE="+config, "AWS_ENDPOINT_URL="+dev.endpoints[0])
	cmd.Env = append(cmd.Env, "PATH="+preload(t, "aws").dir()+":"+os.Getenv("PATH"))
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	rest := string(out)
	for _, s := range steps {
		var got string
		var code int
		got, rest, _ = strings.Cut(rest, end)
		if _, err := fmt.Sscanf(rest, "%d\n", &code); err != nil {
			t.Fatalf("%s did not end: %v", s.command, err)
		}
		_, rest, _ = strings.Cut(rest, "\n")
		if refused := strings.HasPrefix(s.shown, "An error occurred"); (code != 0) != refused {
			t.Errorf("%s exited with %d:\n%s", s.command, code, got)
		}
		shown := strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(s.shown)), "…", ".*")
		if !regexp.MustCompile(shown).MatchString(got) {
			t.Errorf("%s shows\n%s\nwant\n%s", s.command, got, s.shown)
		}
	}
}
