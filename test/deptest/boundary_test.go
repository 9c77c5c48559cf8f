package deptest_test

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// This file lists the source files of kmsd that may open sealed key material or hold the root key.
// TestKeyBoundary compares the list with the type-checked source, and fails if either has a file
// that the other lacks. boundary_uses_test.go implements the two rules below.
//
// The list shows where to start reading, and makes a new use visible in a review. It does not prove:
//
//   - Isolation. A node is one process, and its handlers share one keyring, which has the root key.
//     Any code in that process could read every key.
//   - Where bytes go. A listed file can pass a key on as a []byte, as the cluster's transport gets the
//     root key for a new member. It can also lend out an opened key, with which the handlers in
//     service/kmsapi encrypt and sign.
//   - That nobody evades the rules on purpose, with reflection, unsafe or a decryption of their own.
//
// It does not cover key material before it is sealed (generation and import), a seal's own key, the
// recovery identity, data keys, stored values, credentials, the keys of the CAs, libraries, or tests.

// An access is something that only the listed files may do.
type access string

const (
	// A file may open key material if it names the purpose under which that is sealed, uses
	// Keyring.Open or a function like it with a purpose that is not a constant, or uses a function
	// that turns a material's record into bytes. The purpose is authenticated, so a call with
	// another constant cannot open key material.
	opensMaterial access = "open sealed key material"
	// A file may hold the root key if it has an expression of the type crypto.Root or seal.Binding.
	// A binding accompanies the root key's bytes into and out of every seal.
	holdsRoot access = "hold the root key"
)

var keyBoundary = []struct {
	access             access
	dir, files, reason string
}{
	{opensMaterial, "crypto", "record.go",
		"implements Keyring.Open"},
	{opensMaterial, "service/kmsapi", "material.go",
		"seals new material, and opens it for the KMS operations"},
	{opensMaterial, "service/kmsapi", "importkey.go",
		"seals imported material"},
	{opensMaterial, "service/kmsapi", "digestkey.go",
		"opens the RSA key that signs audit digests"},
	{opensMaterial, "service/kmsapi", "offline.go offline_try.go",
		"decrypt values and try out keys outside a request, as kmsd backup verify does"},
	{opensMaterial, "service/kmsapi", "xksserver.go",
		"opens a temporary key for the XKS proxy's health check"},
	{opensMaterial, "cmd/kmsd/internal/backupcmd", "restore_transfer.go",
		"seals a backup's material again for a cluster with another keyring"},
	{opensMaterial, "service", "leader_jobs.go",
		"passes on the purpose of a background job, which opens the keys of rotation endpoints"},
	{opensMaterial, "crypto/chunkseal", "chunkseal.go",
		"passes on its caller's purpose, for the uploads of a restore"},
	{opensMaterial, "cluster", "rootkey_files.go",
		"passes on its caller's purpose, to open a node's own files with the root key"},

	{holdsRoot, "crypto", "root.go keyring.go rootrotation.go stream.go streamreader.go",
		"implement the root key, and wrap the keyring's terms with it"},
	{holdsRoot, "crypto/seal", "seal.go any.go box.go file.go memory.go passphrase.go remote.go",
		"encrypt the root key for a node's disk"},
	{holdsRoot, "crypto/seal", "awskms/awskms.go pkcs11/pkcs11.go shamir/shamir.go",
		"provide the key with which remote.go does that, and do not get the root key itself"},
	{holdsRoot, "server", "config/seal_new.go config/seal_passphrase.go seal_ownkey.go",
		"check that a seal is usable, and does not depend on the cluster that it protects"},
	{holdsRoot, "server", "config/environment.go",
		"passes a seal's calls on, to make them as another user"},
	{holdsRoot, "cmd/kmsd/internal/pod", "seal.go",
		"tries the key in a pod's Secret on its volume"},
	{holdsRoot, "cluster", "init_cluster.go init_recover.go init_rehearse.go init_restore.go",
		"generate the root key of a new cluster, or take over that of a restored one"},
	{holdsRoot, "cluster", "member_join.go member_joinserver.go",
		"send the root key to a new member, which seals it"},
	{holdsRoot, "cluster", "rootkey_store.go rootkey_files.go rootkey_seal.go rootkey_checkseal.go rootkey_replace.go",
		"hold a node's root keys, and seal and unseal them"},
	{holdsRoot, "cluster", "rootkey_rotation.go rootkey_kept.go rootkey_successor.go config.go",
		"rotate the root key, and keep the ones that older data or a restore needs"},
	{holdsRoot, "cluster", "node.go raft_replay.go datadir_state.go",
		"build a keyring, to read the Raft log and snapshots"},
	{holdsRoot, "cluster", "datadir.go pki_store.go rpc_gossip.go",
		"encrypt a node's TLS key and the gossip keys on its disk"},
	{holdsRoot, "server/backup", "write.go open.go",
		"encrypt the root key to a backup's recipients, and decrypt it with an identity"},
	{holdsRoot, "cmd/kmsd/internal", "backupfile/keys.go backupcmd/restore_seal.go backupcmd/restore_source.go",
		"find the root key that opens a backup or a data directory"},
	{holdsRoot, "cmd/kmsd/internal/nodecmd", "seal_backup.go seal_change.go seal_state.go setup_reseal.go",
		"put a stopped node's root key under another seal"},
}

func TestKeyBoundary(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	found := findAccesses(t)
	listed := map[access][]string{}
	for _, group := range keyBoundary {
		for name := range strings.FieldsSeq(group.files) {
			file := path.Join(group.dir, name)
			listed[group.access] = append(listed[group.access], file)
			if !slices.Contains(found[group.access], file) {
				t.Errorf("%s does not %s: remove it from the group %q", file, group.access, group.reason)
			}
		}
	}
	for access, files := range found {
		for _, file := range files {
			if !slices.Contains(listed[access], file) {
				t.Errorf("%s may %s: move that code to a listed file, or add it to keyBoundary with a reason", file, access)
			}
		}
	}
}
