package testkit

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/backup"
)

// WriteBackup makes an age public key the recovery recipient, and writes a backup of the state.
func (s *Solo) WriteBackup(t testing.TB, path, recipient string) {
	t.Helper()
	s.Apply(t, fsm.SetRecovery{Recipient: recipient})
	var file bytes.Buffer
	check(t, backup.Write(&file, s.Machine.Snapshot(), s.Keyring, backup.Header{Created: s.Now(), Recipients: []string{recipient}}))
	check(t, os.WriteFile(path, file.Bytes(), 0o600))
}

// AddLargestRecord stores a SAML provider that fills a whole command.
func (s *Solo) AddLargestRecord(t testing.TB) {
	t.Helper()
	s.Apply(t, fsm.CreateSAMLProvider{Provider: fsm.SAMLProvider{Account: Account, Name: "large", Metadata: strings.Repeat("x", fsm.MaxBody-100)}})
}
