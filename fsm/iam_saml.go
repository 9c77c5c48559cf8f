package fsm

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// SAMLProvider is a SAML identity provider whose assertions an account trusts (AWS IAM: "SAML 2.0
// federation"). All its settings are in one record, which SetSAMLProvider replaces.
type SAMLProvider struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"` // unique in the account, ignoring case
	UUID    string `cbor:"3,keyasint"`
	// Created and ValidUntil are milliseconds since 1970.
	Created    int64 `cbor:"4,keyasint"`
	ValidUntil int64 `cbor:"5,keyasint"`
	// Metadata is the document as it was uploaded. Keys were extracted from it in advance, so that
	// unauthenticated callers cannot cause it to be parsed.
	Metadata string    `cbor:"6,keyasint"`
	Keys     []SAMLKey `cbor:"7,keyasint"`
	Tags     []Tag     `cbor:"8,keyasint,omitempty"`
	// Encryption is the AssertionEncryptionMode, if the account has set one.
	Encryption string `cbor:"9,keyasint,omitempty"`
}

// SAMLKey is a key with which an issuer signs assertions.
type SAMLKey struct {
	Issuer string `cbor:"1,keyasint"`
	Public []byte `cbor:"2,keyasint"` // PKCS #1
}

func (p *SAMLProvider) appendID(dst []byte) []byte { return appendJoined(dst, p.Account, p.Name) }

// ARN is the provider's ARN.
func (p *SAMLProvider) ARN() string {
	return "arn:" + awstypes.Partition + ":iam::" + p.Account + ":saml-provider/" + p.Name
}

func samlIndexEntries(rec record) []indexEntry {
	p := rec.(*SAMLProvider)
	return []indexEntry{{index: samlByOwner, owner: p.Account, key: p.Name}}
}

// SAMLProvider returns an account's SAML provider by its case-sensitive name.
func (v *View) SAMLProvider(account, name string) (*SAMLProvider, bool) {
	p, ok := v.get(tableSAMLProviders, account, name).(*SAMLProvider)
	return p, ok
}

// SAMLProviders returns all SAML providers of an account in the order of their names.
func (v *View) SAMLProviders(account string) []*SAMLProvider {
	found, _ := v.page(samlByOwner, "", maxSAMLProviders, account)
	return cast[*SAMLProvider](found)
}

// maxSAMLProviders is the quota of an account (AWS IAM: "IAM and AWS STS quotas").
const maxSAMLProviders = 100

func (p *SAMLProvider) check() error {
	if !awstypes.ValidAccount(p.Account) || p.Name == "" || strings.Contains(p.Name, "/") || p.ModIndex != 0 {
		return errors.New("a SAML provider without account or name, or with an index")
	}
	return nil
}

func (p *SAMLProvider) notFound() *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "Manifest not found for arn " + p.ARN()}
}

func (t *txn) putSAMLProvider(p *SAMLProvider) *awstypes.Error {
	if len(p.Tags) > maxTags {
		return quotaExceeded("TagsPerSAMLProvider", maxTags)
	}
	t.put(tableSAMLProviders, p)
	return nil
}

// CreateSAMLProvider creates a provider.
type CreateSAMLProvider struct {
	Provider SAMLProvider `cbor:"1,keyasint"`
}

func (CreateSAMLProvider) command() (Type, uint8) { return TypeCreateSAMLProvider, 1 }

func (c CreateSAMLProvider) check() error { return c.Provider.check() }

func createSAMLProvider(t *txn, c *CreateSAMLProvider) (*awstypes.Error, error) {
	p := &c.Provider
	if refusal := t.checkAccount(p.Account); refusal != nil {
		return refusal, nil
	}
	others := t.owned(samlByOwner, p.Account)
	for _, other := range others {
		if strings.EqualFold(other.(*SAMLProvider).Name, p.Name) {
			return alreadyExists("SAMLProvider " + p.Name + " already exists."), nil
		}
	}
	if len(others) >= maxSAMLProviders {
		return quotaExceeded("SAMLProvidersPerAccount", maxSAMLProviders), nil
	}
	return t.putSAMLProvider(p), nil
}

// SetSAMLProvider replaces a whole provider. The leader derived the new record from the one that it
// read, which is among the command's preconditions.
type SetSAMLProvider struct {
	Provider SAMLProvider `cbor:"1,keyasint"`
}

func (SetSAMLProvider) command() (Type, uint8) { return TypeSetSAMLProvider, 1 }

func (c SetSAMLProvider) check() error { return c.Provider.check() }

func setSAMLProvider(t *txn, c *SetSAMLProvider) (*awstypes.Error, error) {
	p := &c.Provider
	if t.state.get(tableSAMLProviders, p.Account, p.Name) == nil {
		return p.notFound(), nil
	}
	return t.putSAMLProvider(p), nil
}

// DeleteSAMLProvider deletes a provider. Trust policies may continue to refer to it.
type DeleteSAMLProvider struct {
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"`
}

func (DeleteSAMLProvider) command() (Type, uint8) { return TypeDeleteSAMLProvider, 1 }

func (c DeleteSAMLProvider) check() error {
	return (&SAMLProvider{Account: c.Account, Name: c.Name}).check()
}

func deleteSAMLProvider(t *txn, c *DeleteSAMLProvider) (*awstypes.Error, error) {
	p := t.state.get(tableSAMLProviders, c.Account, c.Name)
	if p == nil {
		return (&SAMLProvider{Account: c.Account, Name: c.Name}).notFound(), nil
	}
	t.drop(tableSAMLProviders, p)
	return nil, nil
}
