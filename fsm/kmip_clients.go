package fsm

import (
	"crypto/sha256"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// VersionKMIP is the first cluster version that serves KMIP.
const VersionKMIP uint32 = 8

const (
	// MaxKMIPClients limits the KMIP clients of an account.
	MaxKMIPClients = 1000
	// MaxKMIPCertificates allows an old and a new key pair while a client changes over.
	MaxKMIPCertificates = 2

	maxKMIPName      = 64      // bytes
	maxKMIPPublicKey = 2 << 10 // bytes; RSA with 8,192 bits needs 1,062
)

// KMIPClient is a program that authenticates to the KMIP listener with a public key, and acts as a
// session of a role. Only its certificates and key can change.
type KMIPClient struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"` // unique in the account
	// Region and Group select the account's objects that the client can see.
	Region string `cbor:"3,keyasint"`
	Group  string `cbor:"4,keyasint"`
	// Key is the ARN of the KMS key that encrypts the client's new objects.
	Key string `cbor:"5,keyasint"`
	// RoleID is the role's unique ID, so that a later role of the same name inherits nothing.
	RoleID  string `cbor:"6,keyasint"`
	Product string `cbor:"7,keyasint,omitempty"` // a label, which also selects the order of Locate
	Created int64  `cbor:"8,keyasint"`           // milliseconds since 1970
	// Certificates are in the order in which their keys were added.
	Certificates []KMIPCertificate `cbor:"9,keyasint"`
}

// KMIPCertificate is a public key of a client, with the dates of the latest certificate for it, in
// milliseconds since 1970. The key is accepted until Expires, in any certificate.
type KMIPCertificate struct {
	PublicKey []byte `cbor:"1,keyasint"` // SubjectPublicKeyInfo
	Issued    int64  `cbor:"2,keyasint"`
	Expires   int64  `cbor:"3,keyasint"`
}

// Fingerprint returns the SHA-256 hash of the public key.
func (c *KMIPCertificate) Fingerprint() [32]byte { return sha256.Sum256(c.PublicKey) }

// ValidKMIPName reports whether a client or a group can have the name: 1 to 64 letters, digits,
// periods, hyphens and underscores, starting with a letter or a digit.
func ValidKMIPName(name string) bool {
	alphanumeric := func(r rune) bool { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' }
	foreign := func(r rune) bool { return !alphanumeric(r) && !strings.ContainsRune(".-_", r) }
	return name != "" && len(name) <= maxKMIPName && alphanumeric(rune(name[0])) && !strings.ContainsFunc(name, foreign)
}

func (c *KMIPClient) appendID(dst []byte) []byte { return appendJoined(dst, c.Account, c.Name) }

// ARN is the client's ARN.
func (c *KMIPClient) ARN() string { return awstypes.KMIPClientARN(c.Account, c.Name) }

// FirstExpiry returns when the first of the client's certificates expires.
func (c *KMIPClient) FirstExpiry() int64 {
	var first int64
	for i, cert := range c.Certificates {
		if i == 0 || cert.Expires < first {
			first = cert.Expires
		}
	}
	return first
}

// kmipClientIndexEntries keys the entries of kmipClientsByKey by the certificate's position, so that
// a lookup hashes no public key.
func kmipClientIndexEntries(rec record) []indexEntry {
	c := rec.(*KMIPClient)
	out := []indexEntry{
		{index: kmipClientsByName, owner: c.Account, key: c.Name},
		{index: kmipClientsByExpiry, key: indexKey(uint64(c.FirstExpiry())) + string(c.appendID(nil))},
	}
	for i := range c.Certificates {
		fingerprint := c.Certificates[i].Fingerprint()
		out = append(out, indexEntry{index: kmipClientsByKey, owner: string(fingerprint[:]), key: string([]byte{byte(i)})})
	}
	return out
}

// needsKMIP reports whether only members of VersionKMIP can decode a record.
func needsKMIP(rec record) bool {
	switch rec.(type) {
	case *KMIPClient, *KMIPAuthority, *KMIPObject, *destroyedKMIPObject:
		return true
	}
	return false
}

// KMIPClient returns a client.
func (v *View) KMIPClient(account, name string) (*KMIPClient, bool) {
	c, ok := v.get(tableKMIPClients, account, name).(*KMIPClient)
	if !ok || c.Account != account { // a slash in an argument must not lead to another account
		return nil, false
	}
	return c, true
}

// KMIPClientByKey returns the client that has the public key with a fingerprint, and its
// certificate, which may have expired. The client enters the read set.
func (v *View) KMIPClientByKey(fingerprint [32]byte) (*KMIPClient, *KMIPCertificate, bool) {
	o, mod := v.root.owned(kmipClientsByKey, string(fingerprint[:]))
	v.raiseMaxIndex(max(mod, v.root.restored))
	if o == nil || o.tree.Len() == 0 {
		return nil, nil, false
	}
	position, rec, _ := o.tree.Min()
	c := rec.(*KMIPClient)
	v.get(tableKMIPClients, c.Account, c.Name)
	return c, &c.Certificates[position[0]], true
}

// KMIPClients returns up to limit clients of an account whose names follow after, and whether there
// are more.
func (v *View) KMIPClients(account, after string, limit int) ([]*KMIPClient, bool) {
	found, more := v.page(kmipClientsByName, after, limit, account)
	return cast[*KMIPClient](found), more
}

// KMIPClientsByExpiry yields the clients of all accounts in the order of FirstExpiry.
func (s *Snapshot) KMIPClientsByExpiry() iter.Seq[*KMIPClient] {
	return func(yield func(*KMIPClient) bool) {
		if o, _ := s.root.owned(kmipClientsByExpiry, ""); o != nil {
			o.tree.Scan(func(_ string, rec record) bool { return yield(rec.(*KMIPClient)) })
		}
	}
}

// CreateKMIPClient creates a client.
type CreateKMIPClient struct {
	Client KMIPClient `cbor:"1,keyasint"`
	// Authority is set for the cluster's first client. If there is a CA already, the command conflicts.
	Authority *AuthorityKey `cbor:"2,keyasint,omitempty"`
}

func (CreateKMIPClient) command() (Type, uint8) { return TypeCreateKMIPClient, 1 }

func (c CreateKMIPClient) check() error {
	k := &c.Client
	switch {
	case !awstypes.ValidAccount(k.Account) || !ValidKMIPName(k.Name) || !ValidKMIPName(k.Group) || !awstypes.ValidRegion(k.Region):
		return errors.New("a KMIP client without account, name, group or Region")
	case k.Key == "" || k.RoleID == "" || len(k.Product) > maxKMIPName || k.ModIndex != 0:
		return errors.New("a malformed KMIP client")
	case c.Authority != nil && c.Authority.empty():
		return errors.New("a KMIP authority without certificate or key")
	}
	return checkKMIPCertificates(k.Certificates)
}

func checkKMIPCertificates(list []KMIPCertificate) error {
	if len(list) == 0 || len(list) > MaxKMIPCertificates {
		return errors.New("a KMIP client without certificates, or with too many")
	}
	for i, c := range list {
		repeated := slices.ContainsFunc(list[:i], func(o KMIPCertificate) bool { return slices.Equal(o.PublicKey, c.PublicKey) })
		if len(c.PublicKey) == 0 || len(c.PublicKey) > maxKMIPPublicKey || c.Issued <= 0 || c.Expires <= c.Issued || repeated {
			return errors.New("a malformed certificate of a KMIP client")
		}
	}
	return nil
}

func createKMIPClient(t *txn, c *CreateKMIPClient) (*awstypes.Error, error) {
	k := &c.Client
	if refusal := t.checkAccount(k.Account); refusal != nil {
		return refusal, nil
	}
	role, _ := t.state.get(tableIdentities, k.RoleID).(*Identity)
	switch o, _ := t.state.owned(kmipClientsByName, k.Account); {
	case t.state.get(tableKMIPClients, k.Account, k.Name) != nil:
		return &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The KMIP client " + k.Name + " already exists."}, nil
	case role == nil || role.Kind != KindRole || role.Account != k.Account:
		return notFound("The account has no role with the ID " + k.RoleID + "."), nil
	case o != nil && o.tree.Len() >= MaxKMIPClients:
		return limitExceeded("The account has " + strconv.Itoa(MaxKMIPClients) + " KMIP clients, which is the limit."), nil
	case t.hasForeignKey(k):
		return errKMIPKeyTaken, nil
	case c.Authority != nil && t.state.kmipAuthority() != nil:
		t.conflict = true
		return nil, nil
	}
	if c.Authority != nil {
		t.put(tableKMIPAuthority, &KMIPAuthority{Current: *c.Authority})
	}
	t.put(tableKMIPClients, k)
	return nil, nil
}

var errKMIPKeyTaken = &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "Another KMIP client has this public key. Generate a new key pair."}

// hasForeignKey reports whether another client has one of a client's public keys.
func (t *txn) hasForeignKey(c *KMIPClient) bool {
	return slices.ContainsFunc(c.Certificates, func(cert KMIPCertificate) bool {
		fingerprint := cert.Fingerprint()
		holders := indexed[*KMIPClient](&t.state.root, kmipClientsByKey, string(fingerprint[:]))
		return len(holders) > 0 && (holders[0].Account != c.Account || holders[0].Name != c.Name)
	})
}

// SetKMIPCertificates replaces a client's certificates. The client as the leader read it is among the
// command's preconditions.
type SetKMIPCertificates struct {
	Account      string            `cbor:"1,keyasint"`
	Name         string            `cbor:"2,keyasint"`
	Certificates []KMIPCertificate `cbor:"3,keyasint"`
}

func (SetKMIPCertificates) command() (Type, uint8) { return TypeSetKMIPCertificates, 1 }

func (c SetKMIPCertificates) check() error {
	return errors.Join(DeleteKMIPClient{c.Account, c.Name}.check(), checkKMIPCertificates(c.Certificates))
}

func setKMIPCertificates(t *txn, c *SetKMIPCertificates) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableKMIPClients, c.Account, c.Name).(*KMIPClient)
	if !ok {
		return noSuchKMIPClient(c.Name), nil
	}
	next := *existing
	next.Certificates = c.Certificates
	if t.hasForeignKey(&next) {
		return errKMIPKeyTaken, nil
	}
	t.put(tableKMIPClients, &next)
	return nil, nil
}

// DeleteKMIPClient deletes a client, but not its role or the objects of its group.
type DeleteKMIPClient struct {
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"`
}

func (DeleteKMIPClient) command() (Type, uint8) { return TypeDeleteKMIPClient, 1 }

func (c DeleteKMIPClient) check() error {
	if !awstypes.ValidAccount(c.Account) || !ValidKMIPName(c.Name) {
		return errors.New("no KMIP client's account and name")
	}
	return nil
}

func deleteKMIPClient(t *txn, c *DeleteKMIPClient) (*awstypes.Error, error) {
	existing := t.state.get(tableKMIPClients, c.Account, c.Name)
	if existing == nil {
		return noSuchKMIPClient(c.Name), nil
	}
	t.drop(tableKMIPClients, existing)
	return nil, nil
}

func noSuchKMIPClient(name string) *awstypes.Error {
	return notFound("The KMIP client " + name + " does not exist.")
}
