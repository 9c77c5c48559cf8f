package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	magic  = "KMSDBACK"
	format = 1
	// maxPart limits the size of each length-prefixed part.
	maxPart = 1 << 20
	// purposeHeader is what the seal of the header's checksum is bound to.
	purposeHeader = "kmsd/backup-header/v1"
)

// Header is a backup's unencrypted metadata.
type Header struct {
	ClusterID string `json:"clusterId"`
	// Index is the last Raft log index that the state includes.
	Index uint64 `json:"index"`
	// HistoryStart is the index of the last rollback, or 1 if there was none. Stored data may lack it.
	HistoryStart uint64 `json:"historyStart,omitempty"`
	// Created is when the backup was made, by the clock of the node that made it.
	Created time.Time `json:"created"`
	// Release is the node's release, and ClusterVersion is the cluster's version. Only a release
	// that supports that version can open the state.
	Release        string `json:"release"`
	ClusterVersion uint32 `json:"clusterVersion"`
	RootID         string `json:"rootId"`
	Accounts       int    `json:"accounts"`
	Keys           int    `json:"keys"`
	Secrets        int    `json:"secrets,omitempty"`
	Parameters     int    `json:"parameters,omitempty"`
	KMIPObjects    int    `json:"kmipObjects,omitempty"`
	// Recipients are the age public keys whose identities can decrypt the backup.
	Recipients []string `json:"recipients"`
	// Receipt is set if the backup counts only after its caller has saved it and returned this value.
	Receipt string `json:"receipt,omitempty"`
}

// ErrNoRecipient is returned for a backup that nobody could open.
var ErrNoRecipient = errors.New("a backup needs at least one recipient, or nobody could decrypt it")

// Write writes a backup of state to w. The keyring is the cluster's, and must have the state's
// terms. The caller sets the header's Created, Release and Recipients. Memory use does not depend
// on the size of the state, and the cluster may keep running meanwhile.
func Write(w io.Writer, state *fsm.Snapshot, keyring *crypto.Keyring, h Header) error {
	meta := state.View().Meta()
	if meta == nil || len(h.Recipients) == 0 {
		return ErrNoRecipient
	}
	// The root key may be rotated meanwhile. The backup uses the key that belongs to its state.
	keyring, err := keyring.At(maps.Collect(state.View().WrappedTerms()))
	if err != nil {
		return fmt.Errorf("writing a backup: %w", err)
	}
	h.ClusterID, h.RootID, h.ClusterVersion = keyring.ClusterID(), keyring.RootID(), meta.ClusterVersion
	h.Index, h.Accounts, h.Keys = state.Index(), state.Accounts(), state.Keys()
	h.Secrets, h.Parameters, h.KMIPObjects = state.Secrets(), state.Parameters(), state.KMIPObjects()
	h.HistoryStart = max(meta.Restored, 1)
	head, err := h.encode(keyring.Root())
	if err != nil {
		return err
	}
	sum := sha256.New()
	all := io.MultiWriter(w, sum)
	if _, err := all.Write(head); err != nil {
		return fmt.Errorf("writing a backup: %w", err)
	}
	sealed, err := keyring.SealStream(all, state.Index())
	if err != nil {
		return fmt.Errorf("sealing a backup: %w", err)
	}
	if err := errors.Join(state.Persist(sealed), sealed.Close()); err != nil {
		return fmt.Errorf("writing a backup: %w", err)
	}
	if _, err := w.Write(sum.Sum(nil)); err != nil {
		return fmt.Errorf("writing a backup: %w", err)
	}
	return nil
}

// encode returns everything that precedes the state.
func (h *Header) encode(root *crypto.Root) ([]byte, error) {
	text, err := json.Marshal(h)
	if err != nil {
		return nil, fmt.Errorf("encoding a backup's header: %w", err)
	}
	wrapped, err := WrapRoot(root, h.Recipients)
	if err != nil {
		return nil, err
	}
	out := append([]byte(magic), format)
	out = appendPart(appendPart(out, text), wrapped)
	sum := sha256.Sum256(out)
	return appendPart(out, root.Seal(purposeHeader, h.ClusterID, sum[:])), nil
}

func appendPart(out, part []byte) []byte {
	return append(binary.BigEndian.AppendUint32(out, uint32(len(part))), part...)
}

// CheckRecipients validates backup recipients. It fails for a malformed recipient, or for
// recipients that age does not allow together.
func CheckRecipients(recipients []string) error {
	_, err := WrapRoot(crypto.NewRoot(), recipients)
	return err
}

// Abbreviate joins recipients for people to read. Of a post-quantum key's 2,000 characters, it keeps enough
// that nobody can make another key that looks the same.
func Abbreviate(separator string, recipients ...string) string {
	var short []string
	for _, r := range recipients {
		short = append(short, admin.AbbreviateRecipient(r))
	}
	return strings.Join(short, separator)
}

// WrapRoot encrypts the root key to the recipients.
func WrapRoot(root *crypto.Root, recipients []string) ([]byte, error) {
	//lint:ignore SA1019 The recipients may be X25519 keys.
	to, err := age.ParseRecipients(strings.NewReader(strings.Join(recipients, "\n")))
	if err != nil {
		return nil, fmt.Errorf("reading the backup recipients: %w", err)
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, to...)
	if err == nil {
		_, err = w.Write(root.Bytes())
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("encrypting the root key to the backup recipients: %w", err)
	}
	return out.Bytes(), nil
}
