package cluster

import (
	"crypto/ecdsa"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cluster/trust"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// These are the files in a node's data directory. Any secrets in them are sealed.
const (
	fileNode    = "node.json"
	filePeers   = "peers.json"
	fileGenesis = "genesis" // the first log entry, until it is applied
	fileCert    = "tls/node.crt"
	fileKey     = "tls/node.key"
	fileCA      = "tls/ca.pem"
	fileNextKey = "tls/next.key"    // of a certificate that is being renewed
	fileLineage = "tls/lineage.pem" // the node's keys, each signed by its predecessor
	fileCurrent = "seal/current"    // names the root key
	fileJoined  = "joined"          // empty; until the node has the cluster's state
	filePending = "join.json"       // a join in progress
	fileGossip  = "gossip.keys"     // gossip's keys, until the node has the cluster's state
	fileErased  = "erased.json"     // the log index up to which destroyed secrets are purged
	fileRemoved = "REMOVED"
	dirTLS      = "tls"
	dirSeal     = "seal"
	dirRaft     = "raft"
	maxFile     = 1 << 20 // size limit of each file, in bytes

	purposeNodeKey      = "kmsd/node-key/v1"
	purposeStoredGossip = "kmsd/gossip-kept/v1"
	purposeRoot         = "kmsd/root/v1"
	nodeFormat          = 1
	nodeFormatJournal   = 2 // the same fields; the Raft log may have a journal
)

// dataDir is a node's directory.
type dataDir string

// nodeFile is the content of node.json. It is written last when a directory is initialized, so a
// directory without it contains no node.
type nodeFile struct {
	Format    int    `json:"format"`
	ClusterID string `json:"clusterId"`
	NodeID    string `json:"nodeId"`
	// Starts counts how often this node has started. Other members use it to detect that a
	// heartbeat reply comes from a new process.
	Starts uint64 `json:"starts"`
	// Bootstrap is set on the one node that may bootstrap the cluster from its initial members. It
	// does so once, while the genesis file exists.
	Bootstrap bool `json:"bootstrap,omitempty"`
}

// peerFile is an element of peers.json. Until the node has caught up with the state, it
// accepts these members and looks for them at these addresses.
type peerFile struct {
	NodeID string `json:"nodeId"`
	SPKI   string `json:"spki"`           // hexadecimal
	Next   string `json:"next,omitempty"` // of a key that is about to replace it
	// Address is the last address at which the member was reached: host:port.
	Address string `json:"address,omitempty"`
}

// A peer is the in-memory form of a peerFile.
type peer struct {
	spki    [32]byte
	next    [32]byte // hash of the member's next key during a renewal; otherwise zero
	address string   // "" if unknown
}

// owns reports whether a public key is the member's current or next key.
func (p peer) owns(spki [32]byte) bool {
	return spki == p.spki || p.next != [32]byte{} && spki == p.next
}

func (d dataDir) path(name string) string { return filepath.Join(string(d), filepath.FromSlash(name)) }

func (d dataDir) read(name string) ([]byte, error) {
	return durable.ReadPrivate(d.path(name), maxFile)
}

func (d dataDir) write(name string, data []byte) error { return durable.WriteFile(d.path(name), data) }

func (d dataDir) readJSON(name string, into any) error {
	data, err := d.read(name)
	if err != nil {
		return err
	}
	dec := json.NewDecoder(strings.NewReader(string(data)))
	dec.DisallowUnknownFields()
	if err = dec.Decode(into); err == nil {
		err = checkJSON(data, dec.InputOffset())
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w: %w", name, errMalformed, err)
	}
	return nil
}

func (d dataDir) writeJSON(name string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return d.write(name, append(data, '\n'))
}

// ErrNoNode is returned by Open for a directory that holds no node.
var ErrNoNode = errors.New("the directory holds no node of a cluster")

// ErrJoining is returned by Open for a directory in which a join was interrupted.
// JoinCluster continues it.
var ErrJoining = errors.New("joining was interrupted: join again, with the same directory")

// ErrRemoved is returned for the directory of a node that was removed from its cluster, or
// has left it. FatalError returns it, with exit code 0, when a running node learns of its
// removal.
var ErrRemoved = errors.New("this node was removed from its cluster, or has left it. " +
	"Do not wipe its data directory yet: run kmsd doctor, with --gone all if the cluster has no node left")

// requireMember returns an error if the directory contains no node or a removed node.
func (d dataDir) requireMember() error {
	if recovered, err := d.has(dirRecovery); err != nil || recovered {
		finishErr := d.locked(func() error { return d.finishRecovery(func(string) error { return nil }) })
		if err := errors.Join(err, finishErr); err != nil {
			return err
		}
	}
	removed, err := d.has(fileRemoved)
	if err != nil || removed {
		return errors.Join(err, d.finishLeaving(), ErrRemoved)
	}
	if node, err := d.has(fileNode); err != nil || node {
		return err
	}
	pending, err := d.has(filePending)
	switch {
	case err != nil:
		return err
	case pending:
		return fmt.Errorf("%s: %w", string(d), ErrJoining)
	default:
		return fmt.Errorf("%s: %w", string(d), ErrNoNode)
	}
}

// readNode reads node.json.
func (d dataDir) readNode() (f nodeFile, err error) {
	err = d.readJSON(fileNode, &f)
	if err == nil && f.Format != nodeFormat && f.Format != nodeFormatJournal {
		err = fmt.Errorf("%s has format %d, this build reads up to %d: install a newer release", fileNode, f.Format, nodeFormatJournal)
	}
	return f, err
}

// start reads node.json and increments the start count. The count is durable before the node
// contacts any other node.
func (d dataDir) start() (nodeFile, error) {
	f, err := d.readNode()
	if err != nil {
		return f, withRemedy(err, fileNode)
	}
	f.Starts++
	return f, d.writeJSON(fileNode, f)
}

func (d dataDir) peers() (map[string]peer, error) {
	var list []peerFile
	if err := d.readJSON(filePeers, &list); err != nil {
		return nil, err
	}
	out := make(map[string]peer, len(list))
	for _, p := range list {
		spki, ok := parseHash(p.SPKI)
		next, fine := parseHash(p.Next)
		if !ok || !fine && p.Next != "" {
			return nil, fmt.Errorf("reading %s: malformed key hash", filePeers)
		}
		out[p.NodeID] = peer{spki, next, p.Address}
	}
	return out, nil
}

// parseHash decodes a hexadecimal hash. It returns zero and false for any other input.
func parseHash(text string) (hash [32]byte, ok bool) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(hash) {
		return hash, false
	}
	return [32]byte(b), true
}

func (d dataDir) writePeers(peers map[string]peer) error {
	list := make([]peerFile, 0, len(peers))
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		p := peers[id]
		f := peerFile{NodeID: id, SPKI: hex.EncodeToString(p.spki[:]), Address: p.address}
		if p.next != [32]byte{} {
			f.Next = hex.EncodeToString(p.next[:])
		}
		list = append(list, f)
	}
	return d.writeJSON(filePeers, list)
}

// has reports whether a file exists.
func (d dataDir) has(name string) (bool, error) {
	_, err := os.Stat(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// credentials reads the node's certificate and key. It completes an interrupted renewal, or
// discards it if the new certificate was not written.
func (d dataDir) credentials(f nodeFile, root *rootKeys) (*trust.Credentials, error) {
	creds, err := d.readCredentials(f, root, fileKey)
	next, other := d.has(fileNextKey)
	switch {
	case other != nil:
		return nil, other
	case next && errors.Is(err, trust.ErrOtherKey):
		if creds, err = d.readCredentials(f, root, fileNextKey); err == nil {
			err = durable.Rename(d.path(fileNextKey), d.path(fileKey))
		}
	case next && err == nil:
		err = durable.Remove(d.path(fileNextKey))
	}
	if err != nil {
		return nil, err
	}
	if id := creds.Identity(); id.NodeID != f.NodeID || id.ClusterID != f.ClusterID {
		return nil, fmt.Errorf("%s is for node %s of cluster %s", fileCert, id.NodeID, id.ClusterID)
	}
	return creds, nil
}

func (d dataDir) readCredentials(f nodeFile, root *rootKeys, keyFile string) (*trust.Credentials, error) {
	cert, err := d.read(fileCert)
	if err != nil {
		return nil, err
	}
	bundle, err := d.read(fileCA)
	if err != nil {
		return nil, err
	}
	sealed, err := d.read(keyFile)
	if err != nil {
		return nil, err
	}
	der, err := root.Open(purposeNodeKey, f.NodeID, sealed)
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", keyFile, err)
	}
	defer kmscrypto.Wipe(der)
	key, err := trust.ParseKey(der)
	if err != nil {
		return nil, err
	}
	return trust.NewCredentials(cert, key, bundle)
}

// writeKey seals a node's private key under the root key.
func (d dataDir) writeKey(name, nodeID string, key *ecdsa.PrivateKey, root *kmscrypto.Root) error {
	der, err := trust.MarshalKey(key)
	if err != nil {
		return err
	}
	defer kmscrypto.Wipe(der)
	return d.write(name, root.Seal(purposeNodeKey, nodeID, der))
}

// readGossipKeys returns nil if there are none.
func (d dataDir) readGossipKeys(nodeID string, root *rootKeys) (*storedGossipKeys, error) {
	if has, err := d.has(fileGossip); err != nil || !has {
		return nil, err
	}
	sealed, err := d.read(fileGossip)
	if err != nil {
		return nil, err
	}
	plain, err := root.Open(purposeStoredGossip, nodeID, sealed)
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", fileGossip, err)
	}
	defer kmscrypto.Wipe(plain)
	kept := new(storedGossipKeys)
	if err := decodeCBOR(plain, kept); err != nil {
		return nil, fmt.Errorf("reading %s: %w", fileGossip, err)
	}
	return kept, nil
}

func (d dataDir) writeGossipKeys(nodeID string, root *kmscrypto.Root, k *storedGossipKeys) error {
	plain := encodeCBOR(k)
	defer kmscrypto.Wipe(plain)
	return d.write(fileGossip, root.Seal(purposeStoredGossip, nodeID, plain))
}

// markLeft is the last line of the file REMOVED if the node left voluntarily, in which case its
// keys and log are erased. A node that was removed by another member keeps them until its directory
// is wiped.
const markLeft = "left\n"

// markEraseKept precedes markLeft if the kept copies are erased too. Stored data without it has copies that nobody has checked.
const markEraseKept = "erase kept copies\n"

// finishLeaving erases the keys and log of a node that has left, in case the process exited before
// doing so.
func (d dataDir) finishLeaving() error {
	text, err := d.read(fileRemoved)
	if err != nil || !strings.HasSuffix(string(text), "\n"+markLeft) {
		return err
	}
	return d.locked(d.erase)
}

// locked runs do while it holds the directory's lock.
func (d dataDir) locked(do func() error) error {
	lock, err := durable.LockDir(string(d))
	if err != nil {
		return err
	}
	return errors.Join(do(), lock.Release())
}

// erase removes the keys and the log. It also removes the kept copies if the file REMOVED says so.
func (d dataDir) erase() error {
	var errs []error
	if text, _ := d.read(fileRemoved); strings.HasSuffix(string(text), markEraseKept+markLeft) {
		errs = append(errs, d.eraseKept())
	}
	for _, name := range []string{dirSeal, dirTLS, dirRaft, fileGossip} {
		errs = append(errs, os.RemoveAll(d.path(name)))
	}
	return errors.Join(append(errs, durable.SyncDir(string(d)))...)
}
