package server

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/service/adminapi"
)

// The root credential of "kmsd dev --test-credentials".
const (
	TestAccessKeyID     = "kmsdtestaccesskey"
	TestSecretAccessKey = "kmsdtestsecretkey"
)

const alphanumeric = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

// IsPublic reports whether anyone could know or guess the credential.
func (c Credential) IsPublic() bool { return c.isDummy() || isExampleSecret([]byte(c.Secret)) }

// isDummy reports whether the credential makes a cluster only for tests: it is that of --test-credentials, or lacks
// the form of a real one. AWS's example secret gets only a warning, because scripts test backups and joins with it.
func (c Credential) isDummy() bool {
	const minLength = 16
	wellFormed := len(c.ID) >= minLength && len(c.Secret) >= minLength && strings.Trim(c.ID, alphanumeric) == ""
	return c.ID == TestAccessKeyID || !wellFormed
}

// testOnlyFile marks the data directory of a node whose credential or key material is public. Nothing
// of such a cluster may reach a real one: no server opens the directory, no node joins, and there are
// no backups.
const testOnlyFile = "TEST-ONLY"

const testOnlyReason = "its cluster has run with kmsd dev --seed, --test-credentials or a dummy credential, so its keys or credentials are public"

func isTestOnly(dataDir string) bool {
	_, err := os.Lstat(filepath.Join(dataDir, testOnlyFile))
	return err == nil
}

func markTestOnly(dataDir string) error {
	if isTestOnly(dataDir) {
		return nil
	}
	return durable.WriteFile(filepath.Join(dataDir, testOnlyFile), []byte("Use this directory only for tests: "+testOnlyReason+".\n"))
}

// checkDevOrigin refuses a data directory that is only for tests, and warns about any other that
// "kmsd dev" has created.
func checkDevOrigin(dataDir string) ([]warning, error) {
	if isTestOnly(dataDir) {
		return nil, fmt.Errorf("%s is only for kmsd dev: %s. Create a cluster with kmsd init", dataDir, testOnlyReason)
	}
	if _, err := os.Lstat(filepath.Join(dataDir, "..", devFileName)); err != nil {
		return nil, nil
	}
	return []warning{doctor.WarnDevOrigin.New("kmsd dev created this cluster and printed its root credential: use a new cluster for real keys")}, nil
}

// testOnlyNode adapts a node with a testOnlyFile to the admin API.
type testOnlyNode struct{ devNode }

var errTestOnly = &awstypes.Error{
	Code:    awstypes.CodeUnsupportedOperation,
	Message: "This development cluster has public keys or credentials, so it makes no backups and admits no nodes.",
}

func (testOnlyNode) Backup(io.Writer, *fsm.Snapshot) error      { return errTestOnly }
func (testOnlyNode) LocalBackup(io.Writer, *fsm.Snapshot) error { return errTestOnly }
func (testOnlyNode) Export(io.Writer, *fsm.Snapshot) error      { return errTestOnly }

func (testOnlyNode) ExportWithReceipt(io.Writer, *fsm.Snapshot) error { return errTestOnly }

func (testOnlyNode) NewToken(*fsm.View, adminapi.TokenSpec) (adminapi.Token, error) {
	return adminapi.Token{}, errTestOnly
}
