//go:build slow

package buckets_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	backupURL = "s3://" + backupBucket + "/kmsd"
	partSize  = 8 << 20
	// The secrets fill two parts, and begin a third.
	secretSize = 64 << 10
	secrets    = 2*partSize/secretSize + 1
)

// A backupSite is a node that writes its backups and its audit log to a real store.
type backupSite struct {
	t        *testing.T
	kms      *realcluster.Cluster
	store    *awss3.Store // the whole bucket
	env      []string     // leads to the store
	identity string       // a file
	value    string       // of every secret
}

func TestLargeBackups(t *testing.T) {
	for name, start := range map[string]func(*testing.T, string){"Garage": startGarage, "rclone": startRclone} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address := testport.Addr(t)
			start(t, address)
			awaitListener(t, address)
			s := newBackupSite(t, "http://"+address)
			s.fill()
			s.awaitBackup()
			s.stopAndCheckAuditLog()
			if remarks := s.restore(); strings.Contains(remarks, "Skipped") {
				t.Errorf("with intact backups:\n%s", remarks)
			}
			s.addDamagedCopy("kmsd/a.backup") // of two files with one log index, the first is tried first
			if remarks := s.restore(); !strings.Contains(remarks, "Skipped "+backupURL+"/a.backup: the backup is damaged") {
				t.Errorf("with a damaged backup:\n%s", remarks)
			}
		})
	}
}

func newBackupSite(t *testing.T, endpoint string) *backupSite {
	s := &backupSite{t: t, identity: filepath.Join(t.TempDir(), "recovery.txt"), env: []string{
		"AWS_ENDPOINT_URL_S3=" + endpoint, "AWS_REGION=" + realcluster.Region, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + storeKeyID, "AWS_SECRET_ACCESS_KEY=" + storeSecret,
	}}
	var err error
	s.store, err = awss3.OpenWith(t.Context(), "s3://"+backupBucket, func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) {
		key := credentials.NewStaticCredentialsProvider(storeKeyID, storeSecret, "")
		return aws.Config{Region: realcluster.Region, BaseEndpoint: &endpoint, Credentials: key}, nil
	})
	must(t, err)
	settings := []string{"KMSD_BACKUP_DIR=" + backupURL, "KMSD_BACKUP_WITHIN=1m", "KMSD_AUDIT_BUCKET=s3://" + backupBucket + "/audit"}
	s.kms = realcluster.StartWith(t, 1, realcluster.Options{Settings: slices.Concat(s.env, settings)})
	realcluster.Until(t, "the first backup", func() bool { return !s.status().LastBackup.IsZero() })

	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	must(t, err)
	must(t, os.WriteFile(s.identity, []byte(identity.String()), 0o600))
	s.kms.Run("kmsd", "backup", "recipients", "--yes", "--keep-root", "--data", s.kms.Nodes[0].DataDir, identity.Recipient().String())
	return s
}

// status fails the test if the node warns about the store.
func (s *backupSite) status() (status admin.GetStatusResponse) {
	s.t.Helper()
	must(s.t, json.Unmarshal([]byte(s.kms.Run("kmsd", "status", "--json", "--endpoint", s.kms.Nodes[0].Endpoint)), &status))
	for _, warning := range status.Warnings {
		if strings.Contains(warning, "S3:") || strings.Contains(warning, "checksum") {
			s.t.Fatal(warning)
		}
	}
	return status
}

func (s *backupSite) fill() {
	random := make([]byte, secretSize/2)
	rand.Read(random)
	s.value = hex.EncodeToString(random)
	file := filepath.Join(s.t.TempDir(), "value")
	must(s.t, os.WriteFile(file, []byte(s.value), 0o600))
	for i := range secrets {
		s.kms.Run("kmsd", "secret", "put", fmt.Sprint("secret", i+1), "--file", file)
	}
}

func (s *backupSite) awaitBackup() {
	realcluster.Until(s.t, "a backup of all secrets", func() bool {
		unbacked := s.status().Unbacked
		return unbacked != nil && *unbacked == admin.KeyCount{}
	})
}

func (s *backupSite) list(prefix string) []string {
	names, err := s.store.List(s.t.Context(), prefix)
	must(s.t, err)
	return names
}

func (s *backupSite) read(name string) []byte {
	r, _, err := s.store.Get(s.t.Context(), name)
	must(s.t, err)
	defer r.Close()
	content, err := io.ReadAll(r)
	must(s.t, err)
	return content
}

// stopAndCheckAuditLog relies on a stopping node delivering its records.
func (s *backupSite) stopAndCheckAuditLog() {
	s.kms.Signal(s.kms.Nodes[0], syscall.SIGTERM)
	realcluster.Until(s.t, "the audit records", func() bool {
		count := 0
		for _, name := range s.list("audit/") {
			r, err := gzip.NewReader(bytes.NewReader(s.read(name)))
			must(s.t, err)
			text, err := io.ReadAll(r)
			must(s.t, err)
			count += bytes.Count(text, []byte(`"eventName":"CreateSecret"`))
		}
		return count >= secrets
	})
}

// restore creates a cluster from the bucket, reads its last secret, and returns the remarks of kmsd init.
func (s *backupSite) restore() string {
	restored, remarks := s.kms.Restore(realcluster.Options{Settings: s.env}, "--from-backup", backupURL, "--recovery-identity", s.identity)
	defer restored.Kill(restored.Nodes[0])
	if got := restored.Run("kmsd", "secret", "get", fmt.Sprint("secret", secrets)); strings.TrimSpace(got) != s.value {
		s.t.Error("the restored secret has another value")
	}
	return remarks
}

// addDamagedCopy stores the newest backup under another name, with one bit of its second part changed.
func (s *backupSite) addDamagedCopy(name string) {
	content := s.read(slices.Max(s.list("kmsd/")))
	if len(content) <= 2*partSize {
		s.t.Fatalf("the backup has only %d bytes", len(content))
	}
	content[partSize+1] ^= 1
	u := s.store.Create(s.t.Context(), name)
	_, err := u.Write(content)
	must(s.t, err)
	must(s.t, u.Commit())
}
