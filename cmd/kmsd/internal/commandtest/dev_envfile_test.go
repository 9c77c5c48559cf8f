package commandtest

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

const oneLineEnvFile = "export AWS_ENDPOINT_URL=http://127.0.0.1:1 AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=hunter2 AWS_REGION=r AWS_DEFAULT_REGION=r\n"

// failDev runs a "kmsd dev" that must not become ready, and returns its messages.
func (m *machine) failDev(args ...string) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 10*time.Second) // in virtual time
	defer cancel()
	var log testtext.Buffer
	if code := run(ctx, append([]string{"dev", "--nodes", "1"}, args...), m.process(io.Discard, &log)); code != cli.ExitUsage {
		m.t.Errorf("%q: got exit code %d", args, code)
	}
	return string(log.Bytes())
}

func wantEnvFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func TestDevKeepsAForeignEnvFile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		dir := t.TempDir()
		path := filepath.Join(dir, ".env")
		refused := func(file, want string) {
			t.Helper()
			got := m.failDev("--env-file", file, "--data", dir+"/data")
			if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
				t.Errorf("got %q, want %q and no value", got, want)
			}
		}
		for _, text := range []string{
			"PASSWORD=hunter2\n",
			"export AWS_ACCESS_KEY_ID=a\nexport AWS_SECRET_ACCESS_KEY=hunter2\n",
			"AWS_ENDPOINT_URL=http://127.0.0.1:1\nAWS_SECRET_ACCESS_KEY=hunter2\n", // an application's
			oneLineEnvFile + "export AWS_PROFILE=a\n",
			oneLineEnvFile + "export AWS_SECRET_ACCESS_KEY=another\n",
			oneLineEnvFile + "# a note\n",
			strings.Replace(oneLineEnvFile, "http:", "https:", 1),
			strings.Replace(oneLineEnvFile, "\n", " A=1", 1),
			strings.Replace(oneLineEnvFile, "\n", ";A=1", 1),
			strings.Replace(oneLineEnvFile, "\n", "\rA=1", 1),
		} {
			mustWork(t, os.WriteFile(path, []byte(text), 0o600))
			refused(path, "would be lost")
			wantEnvFile(t, path, text)
		}
		refused(dir+"/missing/../.env", "would be lost")
		mustWork(t, os.Symlink(path, dir+"/link"))
		refused(dir+"/link", "a link")
		refused(dir, "a directory")
		if _, err := os.Stat(dir + "/data"); err == nil {
			t.Error("a cluster was started")
		}
	})
}

func TestDevReplacesItsOwnEnvFile(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const want = `export AWS_ENDPOINT_URL=http://127.0.0.1:9400
export AWS_ACCESS_KEY_ID=kmsdtestaccesskey
export AWS_SECRET_ACCESS_KEY='it'\''s;a$long#secret'
export AWS_REGION=` + testRegion + `
export AWS_DEFAULT_REGION=` + testRegion + "\n"
	for _, text := range []string{"", oneLineEnvFile, want, "\ufeff" + strings.ReplaceAll(want, "\n", " \r\n\r\n")} {
		synctest.Test(t, func(t *testing.T) {
			m := newSimulatedMachine(t)
			m.env["KMSD_ROOT_ACCESS_KEY_ID"] = "kmsdtestaccesskey"
			m.env["KMSD_ROOT_SECRET_ACCESS_KEY"] = "it's;a$long#secret"
			path := filepath.Join(t.TempDir(), ".env")
			mustWork(t, os.WriteFile(path, []byte(text), 0o600))
			m.failDev("--env-file", path, "--seed", path+".missing")
			wantEnvFile(t, path, text)
			m.runDev("--nodes", "1", "--env-file", path).stop()
			wantEnvFile(t, path, want)
		})
	}
}
