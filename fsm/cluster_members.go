package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// NodeRecord is a member that this cluster trusts: a peer is accepted only with this ID and one of
// these keys.
type NodeRecord struct {
	Versioned
	ID string `cbor:"1,keyasint"`
	// SPKI and NextSPKI are SHA-256 hashes of the node's public keys (SubjectPublicKeyInfo).
	// NextSPKI is zero unless a renewal is in progress.
	SPKI     [32]byte `cbor:"2,keyasint"`
	NextSPKI [32]byte `cbor:"3,keyasint,omitzero"`
	// Address is the host:port at which other members reach the node. The host is a DNS name or an
	// IP address. After admission, only NodeHello changes it.
	Address string `cbor:"4,keyasint,omitempty"`
	Added   int64  `cbor:"5,keyasint,omitempty"` // milliseconds since 1970
	// APIAddress is where clients reach the node: host:port.
	APIAddress string `cbor:"6,keyasint,omitempty"`
	// Version is the highest cluster version that the node supports.
	Version uint32 `cbor:"7,keyasint,omitempty"`
	// CertIssuer is the SHA-256 hash of the public key of the CA that issued the node's
	// certificate. A CA is still needed as long as any member refers to it here.
	CertIssuer [32]byte `cbor:"8,keyasint,omitzero"`
	// Name is the name that the operator gave the node, or "" for none. Several members may have
	// the same name.
	Name string `cbor:"9,keyasint,omitempty"`
	// Site names the place whose members fail together, in the format of Name, or is "".
	Site string `cbor:"10,keyasint,omitempty"`
	// NonVoter is set if the member is never promoted.
	NonVoter bool `cbor:"11,keyasint,omitempty"`
}

func (n *NodeRecord) appendID(dst []byte) []byte { return append(dst, n.ID...) }

func nodeIndexEntries(rec record) []indexEntry {
	return []indexEntry{{index: nodesByID, key: rec.(*NodeRecord).ID}}
}

// owns reports whether a public key is the node's current or next key.
func (n *NodeRecord) owns(spki [32]byte) bool { return n.SPKI == spki || n.NextSPKI == spki }

// RemovedNode is the record of a member that left or was removed. Its ID is never used again.
type RemovedNode struct {
	Versioned
	ID      string   `cbor:"1,keyasint"`
	SPKI    [32]byte `cbor:"2,keyasint"` // the key that it had last
	Removed int64    `cbor:"3,keyasint"` // milliseconds since 1970
	// Statement is a signature of the removal by the CA that was current at the time. A returning
	// node can verify it even if it knows no newer CA.
	Statement []byte `cbor:"4,keyasint"`
}

func (n *RemovedNode) appendID(dst []byte) []byte { return append(dst, n.ID...) }

// NodeAdmit makes a node with a join token a member. The proposer has verified the node's proof and
// its address. Apply checks that the token is still valid, and that the ID and the key are unused.
//
// The command is idempotent: the same ID with the same key is admitted again without consuming a
// use of the token, so a node that missed the response can retry the join. Only CertIssuer changes
// then. An invalid token is refused with InvalidJoinTokenException. An ID or key that is taken, the
// ID of a removed node, and a node that does not support the cluster version are refused with
// ConflictException.
type NodeAdmit struct {
	TokenID string `cbor:"1,keyasint"`
	// Node is the new member. Apply sets Added.
	Node NodeRecord `cbor:"2,keyasint"`
}

func (c NodeAdmit) command() (Type, uint8) {
	if c.Node.Site != "" || c.Node.NonVoter {
		return TypeNodeAdmit, 2
	}
	return TypeNodeAdmit, 1
}

func (c NodeAdmit) check() error {
	n := &c.Node
	switch {
	case n.SPKI == [32]byte{} || n.NextSPKI != [32]byte{}:
		return errors.New("a new member has one key")
	case n.ModIndex != 0 || n.Added != 0:
		return errors.New("a new member that has an index or a date")
	case n.Name != "":
		return errors.New("a new member with a name: NodeHello brings that")
	}
	return errors.Join(checkMemberID(c.TokenID), checkMemberID(n.ID), checkAddresses(n.Address, n.APIAddress), checkSite(n.Site))
}

func nodeAdmit(t *txn, c *NodeAdmit) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableNodes, c.Node.ID).(*NodeRecord)
	if ok && existing.SPKI == c.Node.SPKI {
		if existing.NonVoter != c.Node.NonVoter {
			return conflictError("The node was admitted with another value of --non-voter. Repeat the first command, or remove the member."), nil
		}
		again := *existing
		again.CertIssuer = c.Node.CertIssuer
		t.putNode(existing, again)
		return nil, nil
	}
	token, refusal := t.usableToken(c.TokenID)
	if refusal == nil {
		refusal = t.checkNewNode(&c.Node)
	}
	if refusal != nil {
		return refusal, nil
	}
	used := *token
	used.Uses--
	t.put(tableJoinTokens, &used)
	node := c.Node
	node.Added = t.now
	t.put(tableNodes, &node)
	return nil, nil
}

// checkNewNode refuses an ID or a key that is taken, and a node that does not know all commands of
// the cluster version.
func (t *txn) checkNewNode(n *NodeRecord) *awstypes.Error {
	if c, ok := t.state.get(tableMeta, "cluster").(*Cluster); ok && n.Version < c.ClusterVersion {
		return conflictError(fmt.Sprintf("The node supports cluster versions up to %d, the cluster has version %d. Install a newer release on the node.",
			n.Version, c.ClusterVersion))
	}
	if t.state.get(tableRemoved, n.ID) != nil {
		return conflictError("The node " + n.ID + " was removed from this cluster. Wipe its data directory and join again.")
	}
	if t.state.get(tableNodes, n.ID) != nil {
		return conflictError("The node " + n.ID + " is a member with another key.")
	}
	if other := t.keyOwner(n.SPKI); other != nil {
		return conflictError("The key of the node " + n.ID + " is the key of the node " + other.ID + ".")
	}
	return nil
}

// keyOwner returns the member that has a public key, or nil. It reads all members, because
// they are few and membership seldom changes.
func (t *txn) keyOwner(spki [32]byte) *NodeRecord {
	o, _ := t.state.owned(nodesByID, "")
	page, _ := o.page("", maxListed)
	for _, n := range cast[*NodeRecord](page) {
		if n.owns(spki) {
			return n
		}
	}
	return nil
}

// putNode writes a member only if it has changed. Otherwise the record keeps its index, so
// that the preconditions of other requests still hold.
func (t *txn) putNode(existing *NodeRecord, n NodeRecord) {
	if n != *existing {
		t.put(tableNodes, &n)
	}
}

// node returns a member, or the refusal if there is none.
func (t *txn) node(id string) (*NodeRecord, *awstypes.Error) {
	n, ok := t.state.get(tableNodes, id).(*NodeRecord)
	if !ok {
		return nil, notFound("The node " + id + " is not a member of this cluster.")
	}
	return n, nil
}

// NodeRenew announces a member's next key, so that every node accepts it before the certificate for
// it exists. It replaces a next key that was announced before and is not in use yet. If it names
// the member's current key, it withdraws the announcement. A key of another member is refused with
// ConflictException.
type NodeRenew struct {
	ID       string   `cbor:"1,keyasint"`
	NextSPKI [32]byte `cbor:"2,keyasint"`
}

func (NodeRenew) command() (Type, uint8) { return TypeNodeRenew, 1 }

func (c NodeRenew) check() error { return checkMemberKey(c.ID, c.NextSPKI) }

func nodeRenew(t *txn, c *NodeRenew) (*awstypes.Error, error) {
	existing, refusal := t.node(c.ID)
	if refusal != nil {
		return refusal, nil
	}
	if other := t.keyOwner(c.NextSPKI); other != nil && other.ID != c.ID {
		return conflictError("The next key of the node " + c.ID + " is a key of the node " + other.ID + "."), nil
	}
	n := *existing
	n.NextSPKI = c.NextSPKI
	if n.NextSPKI == n.SPKI {
		n.NextSPKI = [32]byte{}
	}
	t.putNode(existing, n)
	return nil, nil
}

// NodeRenewed reports that a member now uses the certificate for its key SPKI. If that is the next
// key, it becomes the current one, and the old key is no longer accepted. If it is the current key,
// only the issuer changes. Any other key is refused with ConflictException.
type NodeRenewed struct {
	ID   string   `cbor:"1,keyasint"`
	SPKI [32]byte `cbor:"2,keyasint"`
	// CertIssuer is the SHA-256 hash of the issuing CA's public key.
	CertIssuer [32]byte `cbor:"3,keyasint"`
}

func (NodeRenewed) command() (Type, uint8) { return TypeNodeRenewed, 1 }

func (c NodeRenewed) check() error { return checkMemberKey(c.ID, c.SPKI) }

func nodeRenewed(t *txn, c *NodeRenewed) (*awstypes.Error, error) {
	existing, refusal := t.node(c.ID)
	if refusal != nil {
		return refusal, nil
	}
	if !existing.owns(c.SPKI) {
		return conflictError("The node " + c.ID + " has not announced this key."), nil
	}
	n := *existing
	if n.NextSPKI == c.SPKI {
		n.SPKI, n.NextSPKI = c.SPKI, [32]byte{}
	}
	n.CertIssuer = c.CertIssuer
	t.putNode(existing, n)
	return nil, nil
}

// NodeHello has the addresses of a member and the version that it supports. The member
// sends it when it starts.
type NodeHello struct {
	ID         string `cbor:"1,keyasint"`
	Address    string `cbor:"2,keyasint"`
	APIAddress string `cbor:"3,keyasint,omitempty"`
	Version    uint32 `cbor:"4,keyasint,omitempty"`
	// Name may be set from VersionNames on.
	Name string `cbor:"5,keyasint,omitempty"`
	// Site may be set from VersionSites on. If it is empty, the member keeps its site.
	Site string `cbor:"6,keyasint,omitempty"`
}

func (c NodeHello) command() (Type, uint8) {
	if c.Site != "" {
		return TypeNodeHello, 3
	}
	if c.Name == "" {
		return TypeNodeHello, 1
	}
	return TypeNodeHello, 2
}

func (c NodeHello) check() error {
	if c.Name != "" && !ValidNodeName(c.Name) {
		return errors.New("not a node's name")
	}
	return errors.Join(checkMemberID(c.ID), checkAddresses(c.Address, c.APIAddress), checkSite(c.Site))
}

func checkSite(site string) error {
	if site != "" && !ValidNodeName(site) {
		return errors.New("not a site's name")
	}
	return nil
}

// ValidNodeName reports whether name is a valid member name. Like a host name, it consists of up to
// 253 ASCII letters, digits, "-", "." and "_".
func ValidNodeName(name string) bool {
	return name != "" && len(name) <= 253 && strings.Trim(name, nameCharacters) == ""
}

const nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

func nodeHello(t *txn, c *NodeHello) (*awstypes.Error, error) {
	existing, refusal := t.node(c.ID)
	if refusal != nil {
		return refusal, nil
	}
	n := *existing
	n.Address, n.APIAddress, n.Version, n.Name = c.Address, c.APIAddress, c.Version, c.Name
	n.Site = cmp.Or(c.Site, n.Site)
	t.putNode(existing, n)
	return nil, nil
}

// NodeRemove removes a member permanently. Its key is no longer accepted and its ID is never
// reused. The last member cannot be removed.
type NodeRemove struct {
	ID string `cbor:"1,keyasint"`
	// Statement is the CA's signature of the removal, at most 1 KiB.
	Statement []byte `cbor:"2,keyasint"`
}

func (NodeRemove) command() (Type, uint8) { return TypeNodeRemove, 1 }

// maxStatement limits the signature of a removal, in bytes.
const maxStatement = 1 << 10

func (c NodeRemove) check() error {
	if len(c.Statement) == 0 || len(c.Statement) > maxStatement {
		return errors.New("not a statement of removal")
	}
	return checkMemberID(c.ID)
}

func nodeRemove(t *txn, c *NodeRemove) (*awstypes.Error, error) {
	n, refusal := t.node(c.ID)
	if refusal != nil {
		return refusal, nil
	}
	if t.state.tables[tableNodes].size() == 1 {
		return conflictError("The node " + c.ID + " is the last member of this cluster."), nil
	}
	t.drop(tableNodes, n)
	t.put(tableRemoved, &RemovedNode{ID: n.ID, SPKI: n.SPKI, Removed: t.now, Statement: c.Statement})
	return nil, nil
}

const (
	// maxMemberID limits the IDs of nodes and join tokens, in bytes.
	maxMemberID = 64
	// maxAddress limits host:port, in bytes: a DNS name has at most 253.
	maxAddress = 264
)

// checkMemberID accepts IDs that are safe in paths, file names and tokens.
func checkMemberID(id string) error {
	if id == "" || len(id) > maxMemberID {
		return errors.New("not the id of a node or token")
	}
	for _, c := range []byte(id) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '-', c == '_':
		default:
			return errors.New("not the id of a node or token")
		}
	}
	return nil
}

func checkMemberKey(id string, spki [32]byte) error {
	if spki == [32]byte{} {
		return errors.New("a node without a key")
	}
	return checkMemberID(id)
}

// checkAddresses checks a member's addresses. It does not check whether the node can be
// reached there.
func checkAddresses(cluster, api string) error {
	if cluster == "" || len(cluster) > maxAddress || len(api) > maxAddress {
		return errors.New("not a node's addresses")
	}
	return nil
}
