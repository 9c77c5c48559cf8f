package cluster

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
	"uuid"

	"github.com/kmsd/kmsd/cluster/trust"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// InitConfig configures Init.
type InitConfig struct {
	// Nodes are the 1, 3 or 5 initial members. The first one bootstraps the cluster.
	Nodes []InitNode
	// Genesis completes the cluster's first command. The identity, version, members, keyring, CAs
	// and gossip key are already set. The keyring seals the secrets in records under term 1.
	// Required.
	Genesis func(g *fsm.Genesis, keyring *kmscrypto.Keyring) error
	// Now is the current time, for certificates and records. Required.
	Now time.Time
	// Announce is called once everything is written except the node.json files, without which no
	// node can start. This lets the caller print the cluster's secrets before any node uses them.
	// If Announce fails, so does Init. The secrets are valid only if Init succeeds. May be nil.
	Announce func(*InitResult) error
}

// InitNode describes one initial member.
type InitNode struct {
	// DataDir is the member's directory. It must be empty or must not exist.
	DataDir string
	// Seal protects the root key on the member's disk.
	Seal seal.Sealer
	// Advertise is where the other members reach the cluster port, host:port; the
	// host may be a name. Required unless all nodes are given a Resolve function.
	Advertise string
	// APIAddress is where clients reach the member. It is only displayed, and may be empty.
	APIAddress string
}

// InitResult identifies a newly created cluster and its nodes.
type InitResult struct {
	ClusterID string
	NodeIDs   []string // in the order of InitConfig.Nodes
}

// Init creates a cluster: node identities, CA, certificates, root key, keyring and the first
// command. It writes them to one directory per member. No member may be running. If Init fails, the
// caller must remove the directories; they have no node.json, and Open rejects them.
func Init(ctx context.Context, cfg InitConfig) (*InitResult, error) {
	if n := len(cfg.Nodes); n != 1 && n != 3 && n != 5 {
		return nil, fmt.Errorf("a new cluster must have 1, 3 or 5 nodes, not %d", n)
	}
	f, err := newClusterBuilder(cfg)
	if err != nil {
		return nil, err
	}
	for i := range cfg.Nodes {
		if err := f.writeNode(ctx, i); err != nil {
			return nil, fmt.Errorf("creating %s: %w", cfg.Nodes[i].DataDir, err)
		}
	}
	out := &InitResult{ClusterID: f.clusterID}
	for _, m := range f.members {
		out.NodeIDs = append(out.NodeIDs, m.file.NodeID)
	}
	if cfg.Announce != nil {
		if err := cfg.Announce(out); err != nil {
			return nil, err
		}
	}
	// node.json is written last, because a node that has it can start. The bootstrap node gets its
	// file after all the others.
	for i, member := range slices.Backward(f.members) {
		if err := dataDir(cfg.Nodes[i].DataDir).writeJSON(fileNode, member.file); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// A clusterBuilder holds the data that the members of a new cluster share.
type clusterBuilder struct {
	cfg       InitConfig
	clusterID string
	ca        *trust.Authority
	root      *kmscrypto.Root
	entry     []byte // the sealed genesis
	members   []member
}

type member struct {
	file nodeFile
	key  *ecdsa.PrivateKey
	cert []byte
	spki [32]byte
}

func newClusterBuilder(cfg InitConfig) (*clusterBuilder, error) {
	f := &clusterBuilder{cfg: cfg, clusterID: uuid.NewV4().String(), root: kmscrypto.NewRoot()}
	var err error
	if f.ca, err = trust.NewAuthority(f.clusterID, cfg.Now); err != nil {
		return nil, err
	}
	for i := range cfg.Nodes {
		m, err := f.newMember(i)
		if err != nil {
			return nil, err
		}
		f.members = append(f.members, m)
	}
	f.entry, err = f.sealGenesis()
	return f, err
}

func (f *clusterBuilder) newMember(i int) (m member, err error) {
	m.file = nodeFile{Format: nodeFormat, ClusterID: f.clusterID, NodeID: uuid.NewV4().String(), Bootstrap: i == 0}
	if m.key, err = trust.NewKey(); err != nil {
		return m, err
	}
	if m.cert, err = f.ca.Issue(m.file.NodeID, &m.key.PublicKey, f.cfg.Now); err != nil {
		return m, err
	}
	creds, err := trust.NewCredentials(m.cert, m.key, trust.EncodeBundle([][]byte{f.ca.Certificate()}))
	if err != nil {
		return m, err
	}
	m.spki = creds.Identity().SPKI
	return m, nil
}

// sealGenesis builds the first log entry. It is sealed under keyring term 0, because this entry
// introduces term 1.
func (f *clusterBuilder) sealGenesis() ([]byte, error) {
	first := kmscrypto.NewKeyring(f.clusterID, f.root)
	wrapped, err := first.NewTerm(1)
	if err != nil {
		return nil, err
	}
	now := f.cfg.Now.UnixMilli()
	g := fsm.Genesis{
		ClusterID: f.clusterID, ClusterVersion: fsm.NewestVersion,
		Keyring: []fsm.KeyringTerm{{Term: 1, Wrapped: wrapped, Created: now}},
	}
	for i := range f.members {
		g.Nodes = append(g.Nodes, f.record(i))
	}
	records := kmscrypto.NewKeyring(f.clusterID, f.root)
	if err := records.Load(map[uint32][]byte{1: wrapped}); err != nil {
		return nil, err
	}
	if err := f.addCAs(&g, records); err != nil {
		return nil, err
	}
	if err := f.cfg.Genesis(&g, records); err != nil {
		return nil, fmt.Errorf("completing the cluster's first command: %w", err)
	}
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: now}, &g)
	if err != nil {
		return nil, err
	}
	return sealEntry(first, g.ClusterVersion, cmd)
}

// record returns the state record of member i.
func (f *clusterBuilder) record(i int) fsm.NodeRecord {
	m := &f.members[i]
	return fsm.NodeRecord{
		ID: m.file.NodeID, SPKI: m.spki, Added: f.cfg.Now.UnixMilli(), CertIssuer: f.ca.SPKI(), Version: fsm.NewestVersion,
		Address: f.cfg.Nodes[i].Advertise, APIAddress: f.cfg.Nodes[i].APIAddress,
	}
}

// addCAs adds the CAs and the first gossip key to the first command.
func (f *clusterBuilder) addCAs(g *fsm.Genesis, keyring *kmscrypto.Keyring) error {
	current, err := sealCA(keyring, f.ca)
	if err != nil {
		return err
	}
	api, err := newAPICA(keyring, f.cfg.Now)
	if err != nil {
		return err
	}
	key, err := newGossipKey(keyring)
	if err != nil {
		return err
	}
	g.Authority = &fsm.Authority{Current: current, Trusted: [][]byte{current.Cert}, API: api}
	g.GossipKeys = &fsm.GossipKeys{Keys: [][]byte{key}}
	return nil
}

// writeNode writes all of a member's files except node.json.
func (f *clusterBuilder) writeNode(ctx context.Context, i int) error {
	dir, m, first := dataDir(f.cfg.Nodes[i].DataDir), &f.members[i], ""
	if f.entry != nil {
		first = fileGenesis
	}
	if err := mustBeEmpty(string(dir)); err != nil {
		return err
	}
	return dir.writeIdentity(ctx, identityFiles{
		file: m.file, seal: f.cfg.Nodes[i].Seal, root: &rootKeys{current: f.root}, key: m.key, cert: m.cert,
		bundle: trust.EncodeBundle([][]byte{f.ca.Certificate()}), peers: f.peers(), first: first, entry: f.entry,
	})
}

// identityFiles holds the content of all of a member's files except node.json.
type identityFiles struct {
	file   nodeFile
	seal   seal.Sealer
	root   *rootKeys
	key    *ecdsa.PrivateKey
	cert   []byte // PEM
	bundle []byte // PEM
	peers  map[string]peer
	first  string // name of the file that allows the first start; "" for none
	entry  []byte // its content
}

// writeIdentity initializes a member's directory. The caller must write node.json afterward.
func (d dataDir) writeIdentity(ctx context.Context, f identityFiles) error {
	for _, name := range []string{dirTLS, dirSeal, dirRaft} {
		if err := durable.MkdirAll(d.path(name)); err != nil {
			return err
		}
	}
	if f.first != "" {
		if err := d.write(f.first, f.entry); err != nil {
			return err
		}
	}
	return errors.Join(
		d.sealRoot(ctx, f.seal, f.file, f.root),
		d.write(fileCA, f.bundle),
		d.write(fileCert, f.cert),
		d.writeKey(fileKey, f.file.NodeID, f.key, f.root.current),
		d.writePeers(f.peers),
	)
}

func (f *clusterBuilder) peers() map[string]peer {
	out := map[string]peer{}
	for i, m := range f.members {
		out[m.file.NodeID] = peer{spki: m.spki, address: f.cfg.Nodes[i].Advertise}
	}
	return out
}

func mustBeEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case len(entries) > 0:
		return fmt.Errorf("the directory is not empty")
	}
	return nil
}
