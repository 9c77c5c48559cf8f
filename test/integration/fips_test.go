package integration_test

import (
	"os"
	osuser "os/user"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

const fipsOnly = "GODEBUG=fips140=only"

func TestFIPSOnlyCreatesNothing(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOneWith(t, fastBinary)
	m, identity := f.newMember(), filepath.Join(f.dir, "identity")
	m.env = []string{fipsOnly, "AWS_ACCESS_KEY_ID=" + f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + f.root.SecretAccessKey}
	me, err := osuser.Current()
	must(t, "finding the user", me, err)
	saved := filepath.Join(f.dir, "saved")
	must(t, "saving the identity", saved, os.WriteFile(saved, []byte(f.root.RecoveryIdentity), 0o600))
	for _, args := range [][]string{
		{"init"},
		{"setup", "--init", "--nodes", "1", "--no-start", "--user", me.Username, "--unit-dir", m.dir},
		{"join", "--token", f.token(), f.members[0].cluster},
		{"kubernetes", "identity", identity},
		{"kubernetes", "identity", identity, "--post-quantum=false"},
		{"rotate-recovery", "--keep-root", "--data", f.members[0].data},
		{"backup", "verify", "absent", "--recovery-identity", saved},
	} {
		if r := m.run(args...); r.code == 0 || r.stdout != "" || !strings.Contains(r.stderr, fipsOnly) {
			t.Errorf("%s: got %+v", args[0], r)
		}
	}
	for _, path := range []string{m.data, m.seal, identity} {
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s was created", path)
		}
	}
}

func TestFIPSModesOfAnExistingNode(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOneWith(t, fastBinary)
	m := f.members[0]
	m.values().createSecret("db", "secret", "")
	for _, mode := range []string{"on", "only"} {
		m.env = []string{"GODEBUG=fips140=" + mode}
		m.replace(m.program)
		f.rotateRoot() // which ends with a snapshot
		poll(t, pollInterval, "a snapshot", func() bool { return len(m.files("raft/snapshots/*")) > 0 })
		m.replace(m.program)
		m.values().wantSecret("db", "secret")

		status := m.readyStatus().stdout
		wantText(t, status, "FIPS mode", mode+" (module ")
		wantText(t, m.run("version").stdout, "fips140="+mode+" (module ")
		until(t, "the mode in the log", func() bool { return strings.Contains(m.Stderr.String(), "fips_module") })
		for _, text := range []string{status, m.Stderr.String()} {
			if strings.Contains(text, "is not supported: backups") != (mode == "only") {
				t.Errorf("wrong warning with fips140=%s:\n%s", mode, text)
			}
		}
	}
}
