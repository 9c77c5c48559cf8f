//go:build failpoint

package integration_test

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// ofRollback kills a node while it is being restored to a backup. After a restart it has all keys of
// either the current state or the backup, and can be restored.
func (c *crashes) ofRollback(t *testing.T) {
	each(t, []hit{"log stored;command 66;1", "command applied;command 66;1", "log stored;command 67;1", "command applied;command 67;1"}, func(t *testing.T, at hit) {
		f := startFast(t)
		m := f.members[0]
		kept, _ := create(t, f.kms(m))
		path, _ := f.backup(m, "backup")
		later, _ := create(t, f.kms(m))
		must(t, "stopping the node", 0, m.Stop())
		m.env = []string{fastElections, at.kill()}
		m.launch()
		m.awaitReady()
		restore := []string{"restore", path, "--recovery-identity", f.identity(), "--yes", "--remove-newer"}
		if r := runOnce(t, binary, nil, append(restore, "--data", m.data)...); r.code == 0 {
			t.Errorf("the restore has succeeded at a node that was killed")
		}
		m.awaitKill(at)
		c.add(at)

		m.env = []string{fastElections}
		m.launch()
		m.awaitReady()
		keys := listKeys(t, f.kms(m))
		if !slices.Contains(keys, kept) || len(keys) == 2 != slices.Contains(keys, later) || len(keys) > 2 {
			t.Errorf("after the crash there are %q, want %s, and %s or not", keys, kept, later)
		}
		f.ok(m.local(restore...))
		if keys := listKeys(t, f.kms(m)); !slices.Equal(keys, []string{kept}) {
			t.Errorf("the restored keys are %q, want %s", keys, kept)
		}
		out, err := f.kms(m).Encrypt(t.Context(), &kms.EncryptInput{KeyId: &kept, Plaintext: []byte("x")})
		must(t, "Encrypt", out, err)
		m.checkLeftovers()
	})
}
