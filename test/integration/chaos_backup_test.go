//go:build netns

package integration_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

const (
	// backupPause is the interval between backups during fault injection.
	backupPause = 3 * time.Second
	// minBackups is the minimum number of backups that must be compared with a node's state.
	minBackups = 3
)

// enableBackups creates a recovery identity, because "kmsd dev" creates the cluster without one.
func (c *chaos) enableBackups() error {
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return err
	}
	c.f.root.RecoveryIdentity = identity.String()
	c.f.root.AccessKeyID, c.f.root.SecretAccessKey = c.root.AccessKeyID, c.root.SecretAccessKey
	c.identity = c.f.identity()
	_, err = c.hosts[0].ask("backup", "recipients", "--yes", "--keep-root", identity.Recipient().String())
	return err
}

// keepBackingUp takes backups through each node in turn, regardless of faults. Every completed
// backup must decrypt, and its state must match the one that nodes reported at its index.
func (c *chaos) keepBackingUp(ctx context.Context) error {
	for n := 0; wait(ctx, time.After(backupPause)); n++ {
		h, path := c.hosts[n%len(c.hosts)], filepath.Join(c.f.dir, fmt.Sprint("chaos", n))
		shown, err := c.digestsWhile(func() error {
			_, err := h.ask("backup", "create", "-o", path)
			return err
		})
		if err != nil {
			continue // the node is affected by a fault
		}
		text, err := h.ask("backup", "verify", "--json", "--recovery-identity", c.identity, path)
		if err != nil {
			return fmt.Errorf("a backup taken during a fault: %w", err)
		}
		var v verified
		if err := json.Unmarshal([]byte(text), &v); err != nil {
			return err
		}
		digest, known := shown[v.Index]
		if known && digest != v.StateDigest {
			return fmt.Errorf("%s backed up the state of index %d with the digest %s, and a node showed %s", h.m.name, v.Index, v.StateDigest, digest)
		}
		if c.backup != "" {
			_ = os.Remove(c.backup) // of temporary files
		}
		c.backup = path
		if known {
			c.tally.add(&c.tally.backups)
		}
	}
	return nil
}

// digestsWhile returns the state digests that nodes report while do runs, by index.
func (c *chaos) digestsWhile(do func() error) (map[uint64]string, error) {
	done := make(chan struct{})
	var all sync.WaitGroup
	var mu sync.Mutex
	shown := map[uint64]string{}
	for _, h := range c.hosts {
		all.Go(func() {
			for {
				if s, ok := h.m.tryStatus(); ok {
					mu.Lock()
					shown[s.DigestIndex] = s.StateDigest
					mu.Unlock()
				}
				select {
				case <-done:
					return
				case <-time.After(5 * time.Millisecond):
				}
			}
		})
	}
	err := do()
	close(done)
	all.Wait()
	return shown, err
}

// restore creates a cluster from the last backup, which must decrypt data that was encrypted before
// the faults.
func (c *chaos) restore(t *testing.T) {
	t.Helper()
	if c.backup == "" { // the run was short
		return
	}
	rebuilt := newDeployment(t)
	rebuilt.region = c.f.region
	rebuilt.restored(c.f, c.backup)
	out, err := rebuilt.kms(rebuilt.members[0]).Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: c.shared.blob})
	must(t, "decrypting in the restored cluster", out, err)
	if string(out.Plaintext) != "chaos" {
		t.Errorf("the restored cluster decrypts %q", out.Plaintext)
	}
}
