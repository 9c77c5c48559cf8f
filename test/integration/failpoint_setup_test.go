//go:build failpoint

package integration_test

import (
	osuser "os/user"
	"path/filepath"
	"regexp"
	"testing"
)

var printedKey = regexp.MustCompile(`access key id +(\S+)\s+secret access key +(\S+)\s+recovery identity +AGE-`)

// setup runs "kmsd setup --init" with a configuration file that it has to write.
func (m *member) setup(env ...string) result {
	me, err := osuser.Current()
	must(m.f.t, "finding the user", 0, err)
	m.config, m.env = filepath.Join(m.dir, "etc", "kmsd.yaml"), append(env, fastElections)
	return m.run("setup", "--init", "--nodes", "1", "--no-start", "--user", me.Username, "--unit-dir", m.dir, "--data", m.data,
		"--backup-dir", filepath.Join(m.dir, "backups"), "--seal", "file:"+m.seal, "--seal-on-same-disk", "--drain", "0s",
		"--cluster-listen", m.cluster, "--api-listen", m.api, "--metrics-listen", m.metrics)
}

// ofSetup kills "kmsd setup" at each failpoint hit, and repeats the command. The credentials that were
// printed last must work.
func (c *crashes) ofSetup(t *testing.T) {
	f, tr := newDeployment(t), newTrace(t)
	f.ok(f.newMember().setup(tr.env()))
	each(t, c.sample(t, tr.hits(t)), func(t *testing.T, at hit) {
		f := newDeployment(t)
		m := f.newMember()
		killed := m.setup(at.kill())
		f.checkKilled(killed, at)
		c.add(at)
		again := m.setup()
		f.ok(again)
		keys := printedKey.FindAllStringSubmatch(killed.stdout+again.stdout, -1)
		if len(keys) == 0 {
			t.Fatalf("no credentials were printed:\n%s%s", killed.stdout, again.stdout)
		}
		last := keys[len(keys)-1]
		f.readInit(result{stdout: `{"accessKeyId":"` + last[1] + `","secretAccessKey":"` + last[2] + `","apiCaFile":"` + filepath.Join(m.data, "api-ca.pem") + `"}`})
		m.launch()
		m.awaitReady()
		create(t, f.kms(m))
	})
}
