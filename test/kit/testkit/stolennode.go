package testkit

import (
	"context"
	"crypto/ecdsa"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/cluster/trust"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
)

// A CompromisedNode holds the secrets that an attacker gets from a copy of a member's data directory and its
// seal's key file. The copy was made while the node was stopped.
type CompromisedNode struct {
	ClusterID, NodeID string
	// Key is the member's private key.
	Key *ecdsa.PrivateKey

	dir    string
	root   *kmscrypto.Root
	papers *PeerCredentials
	issuer [32]byte
}

// Steal unseals a copied data directory and loads the member's key and certificate.
func Steal(ctx context.Context, dataDir, sealFile string) (*CompromisedNode, error) {
	l := &CompromisedNode{dir: dataDir}
	if err := l.open(ctx, sealFile); err != nil {
		return nil, fmt.Errorf("stealing the node in %s: %w", dataDir, err)
	}
	return l, nil
}

// PeerCredentials are the member's own: its key and the certificate on its disk.
func (l *CompromisedNode) PeerCredentials() *PeerCredentials { return l.papers }

// Issuer returns the public key hash of the CA that issued the certificate.
func (l *CompromisedNode) Issuer() [32]byte { return l.issuer }

func (l *CompromisedNode) open(ctx context.Context, sealFile string) error {
	var node struct{ ClusterID, NodeID string }
	text, err := l.read("node.json")
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &node); err != nil {
		return err
	}
	l.ClusterID, l.NodeID = node.ClusterID, node.NodeID
	if err := l.unseal(ctx, sealFile); err != nil {
		return err
	}
	sealed, err := l.read("tls/node.key")
	if err != nil {
		return err
	}
	der, err := l.root.Open("kmsd/node-key/v1", l.NodeID, sealed)
	if err != nil {
		return err
	}
	if l.Key, err = trust.ParseKey(der); err != nil {
		return err
	}
	cert, err := l.read("tls/node.crt")
	if err != nil {
		return err
	}
	bundle, err := l.read("tls/ca.pem")
	if err != nil {
		return err
	}
	creds, err := trust.NewCredentials(cert, l.Key, bundle)
	if err != nil {
		return err
	}
	l.issuer = creds.Issuer()
	l.papers, err = newPapers(cert, l.Key)
	return err
}

func (l *CompromisedNode) read(name string) ([]byte, error) {
	return os.ReadFile(filepath.Join(l.dir, filepath.FromSlash(name)))
}

func (l *CompromisedNode) unseal(ctx context.Context, sealFile string) error {
	current, err := l.read("seal/current")
	if err != nil {
		return err
	}
	id := strings.TrimSpace(string(current))
	sealed, err := l.read("seal/root." + id + ".sealed")
	if err != nil {
		return err
	}
	sealer, err := seal.OpenFile(sealFile)
	if err != nil {
		return err
	}
	secret, err := sealer.Open(ctx, sealed, seal.Binding{Purpose: "kmsd/root/v1", Cluster: l.ClusterID, Node: l.NodeID, Of: id})
	if err != nil {
		return err
	}
	l.root, err = kmscrypto.ParseRoot(secret)
	return err
}

// Authorities replays the snapshot and the log, and returns the CAs in the resulting state: the
// node CA, and the API CA loaded as if it were a node CA.
func (l *CompromisedNode) Authorities() (nodes, api *Authority, err error) {
	r := &replay{machine: fsm.New(), keyring: kmscrypto.NewKeyring(l.ClusterID, l.root)}
	if err := r.run(filepath.Join(l.dir, "raft")); err != nil {
		return nil, nil, fmt.Errorf("opening the state in %s: %w", l.dir, err)
	}
	rec := r.machine.View().Authority()
	if rec == nil {
		return nil, nil, fmt.Errorf("the state in %s has no authority", l.dir)
	}
	if nodes, err = r.authority("kmsd/ca/v1", &rec.Current); err != nil {
		return nil, nil, err
	}
	api, err = r.authority("kmsd/api-ca/v1", &rec.API)
	return nodes, api, err
}

// Reads decrypts the state in a later copy of a member's directory, using only this copy's root key
// and keyring terms. No seal is needed with those.
func (l *CompromisedNode) Reads(dataDir string) error {
	r := &replay{machine: fsm.New(), keyring: kmscrypto.NewKeyring(l.ClusterID, l.root)}
	if err := r.run(filepath.Join(l.dir, "raft")); err != nil {
		return fmt.Errorf("opening the state in %s: %w", l.dir, err)
	}
	r.machine = fsm.New()
	return r.run(filepath.Join(dataDir, "raft"))
}

// A replay rebuilds the state from a stopped node's directory, as Raft would.
type replay struct {
	machine *fsm.Machine
	keyring *kmscrypto.Keyring
}

func (r *replay) authority(purpose string, rec *fsm.AuthorityKey) (*trust.Authority, error) {
	key, err := r.keyring.Open(purpose, r.keyring.ClusterID(), rec.SealedKey)
	if err != nil {
		return nil, err
	}
	return trust.LoadAuthority(r.keyring.ClusterID(), rec.Cert, key)
}

func (r *replay) run(dir string) error {
	if err := r.snapshot(dir); err != nil {
		return err
	}
	store, err := raftstore.Open(dir)
	if err != nil {
		return err
	}
	defer store.Close()
	last, err := store.LastIndex()
	if err != nil {
		return err
	}
	for index := r.machine.Index() + 1; index <= last; index++ {
		var log raft.Log
		if err := store.GetLog(index, &log); err != nil {
			return err
		}
		if err := r.apply(&log); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
	}
	return nil
}

// snapshot restores the newest one, if there is any.
func (r *replay) snapshot(dir string) error {
	store, err := raft.NewFileSnapshotStore(dir, 2, io.Discard)
	if err != nil {
		return err
	}
	list, err := store.List()
	if err != nil || len(list) == 0 {
		return err
	}
	_, stream, err := store.Open(list[0].ID)
	if err != nil {
		return err
	}
	defer stream.Close()
	plain, err := r.keyring.OpenStream(stream)
	if err != nil {
		return err
	}
	if err := r.machine.Restore(plain); err != nil {
		return err
	}
	return r.load()
}

func (r *replay) apply(log *raft.Log) error {
	if log.Type != raft.LogCommand {
		return nil
	}
	h, body, err := r.keyring.OpenEntry(log.Data)
	if err != nil {
		return err
	}
	r.machine.Apply(log.Index, fsm.Command{Type: fsm.Type(h.Type), Version: h.Version, ReqKey: h.ReqKey, Body: body})
	return r.load()
}

// load gives the keyring the terms of the state.
func (r *replay) load() error {
	wrapped := map[uint32][]byte{}
	for _, t := range r.machine.View().Keyring() {
		wrapped[t.Term] = t.Wrapped
	}
	return r.keyring.Load(wrapped)
}
