package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// OpenIDProvider is an OpenID Connect provider whose tokens an account trusts (AWS IAM: "OIDC
// federation"). All its settings are in one record, which SetOpenIDProvider replaces.
type OpenIDProvider struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	// URL is the issuer without "https://". It is not normalized: issuers that differ in a trailing
	// slash or in letter case are distinct.
	URL     string `cbor:"2,keyasint"`
	Created int64  `cbor:"3,keyasint"` // milliseconds since 1970
	// ClientIDs are the accepted token audiences.
	ClientIDs []string `cbor:"4,keyasint,omitempty"`
	// Thumbprints are hexadecimal SHA-1 hashes of certificates of the issuer's server.
	Thumbprints []string `cbor:"5,keyasint,omitempty"`
	Tags        []Tag    `cbor:"6,keyasint,omitempty"`
}

func (p *OpenIDProvider) appendID(dst []byte) []byte { return appendJoined(dst, p.Account, p.URL) }

// ARN is the provider's ARN.
func (p *OpenIDProvider) ARN() string {
	return "arn:" + awstypes.Partition + ":iam::" + p.Account + ":oidc-provider/" + p.URL
}

func openIDIndexEntries(rec record) []indexEntry {
	p := rec.(*OpenIDProvider)
	return []indexEntry{{index: openIDByOwner, owner: p.Account, key: p.URL}}
}

// OpenIDProvider returns an account's OpenID Connect provider by its URL, which is the issuer of
// its tokens without "https://".
func (v *View) OpenIDProvider(account, url string) (*OpenIDProvider, bool) {
	p, ok := v.get(tableOpenIDProviders, account, url).(*OpenIDProvider)
	if !ok || p.Account != account { // a slash in an argument must not lead to another account
		return nil, false
	}
	return p, true
}

// OpenIDProviders returns all OpenID Connect providers of an account in the order of their URLs.
func (v *View) OpenIDProviders(account string) []*OpenIDProvider {
	found, _ := v.page(openIDByOwner, "", maxOpenIDProviders, account)
	return cast[*OpenIDProvider](found)
}

// The quotas of OpenID Connect providers, which no setting changes (AWS IAM: "IAM and AWS STS
// quotas").
const (
	maxOpenIDProviders = 100
	maxClientIDs       = 100
	maxThumbprints     = 5
)

func (p *OpenIDProvider) check() error {
	if !awstypes.ValidAccount(p.Account) || p.URL == "" || p.ModIndex != 0 {
		return errors.New("an OpenID Connect provider without account or URL, or with an index")
	}
	return nil
}

// checkQuotas refuses a provider with too many client IDs, thumbprints or tags.
func (p *OpenIDProvider) checkQuotas() *awstypes.Error {
	switch {
	case len(p.ClientIDs) > maxClientIDs:
		return quotaExceeded("ClientIdsPerOpenIdConnectProvider", maxClientIDs)
	case len(p.Thumbprints) > maxThumbprints:
		return &awstypes.Error{Code: awstypes.CodeInvalidInput, Message: "Thumbprint list must contain fewer than 5 entries."}
	case len(p.Tags) > maxTags:
		return quotaExceeded("TagsPerOpenIdConnectProvider", maxTags)
	}
	return nil
}

// CreateOpenIDProvider creates a provider.
type CreateOpenIDProvider struct {
	Provider OpenIDProvider `cbor:"1,keyasint"`
}

func (CreateOpenIDProvider) command() (Type, uint8) { return TypeCreateOpenIDProvider, 1 }

func (c CreateOpenIDProvider) check() error { return c.Provider.check() }

func createOpenIDProvider(t *txn, c *CreateOpenIDProvider) (*awstypes.Error, error) {
	p := &c.Provider
	if refusal := t.checkAccount(p.Account); refusal != nil {
		return refusal, nil
	}
	if t.state.get(tableOpenIDProviders, p.Account, p.URL) != nil {
		return alreadyExists("Provider with url https://" + p.URL + " already exists."), nil
	}
	if all, _ := t.state.owned(openIDByOwner, p.Account); all != nil && all.tree.Len() >= maxOpenIDProviders {
		return quotaExceeded("OpenIdConnectProvidersPerAccount", maxOpenIDProviders), nil
	}
	if refusal := p.checkQuotas(); refusal != nil {
		return refusal, nil
	}
	t.put(tableOpenIDProviders, p)
	return nil, nil
}

// SetOpenIDProvider replaces a whole provider. The leader derived the new record from the one that
// it read, which is among the command's preconditions.
type SetOpenIDProvider struct {
	Provider OpenIDProvider `cbor:"1,keyasint"`
}

func (SetOpenIDProvider) command() (Type, uint8) { return TypeSetOpenIDProvider, 1 }

func (c SetOpenIDProvider) check() error { return c.Provider.check() }

func setOpenIDProvider(t *txn, c *SetOpenIDProvider) (*awstypes.Error, error) {
	p := &c.Provider
	if t.state.get(tableOpenIDProviders, p.Account, p.URL) == nil {
		return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "OpenIDConnect Provider not found for arn " + p.ARN()}, nil
	}
	if refusal := p.checkQuotas(); refusal != nil {
		return refusal, nil
	}
	t.put(tableOpenIDProviders, p)
	return nil, nil
}

// DeleteOpenIDProvider deletes a provider, and does nothing if there is none (AWS IAM:
// DeleteOpenIDConnectProvider). Trust policies may continue to refer to it.
type DeleteOpenIDProvider struct {
	Account string `cbor:"1,keyasint"`
	URL     string `cbor:"2,keyasint"` // as in the record
}

func (DeleteOpenIDProvider) command() (Type, uint8) { return TypeDeleteOpenIDProvider, 1 }

func (c DeleteOpenIDProvider) check() error {
	return (&OpenIDProvider{Account: c.Account, URL: c.URL}).check()
}

func deleteOpenIDProvider(t *txn, c *DeleteOpenIDProvider) (*awstypes.Error, error) {
	if p := t.state.get(tableOpenIDProviders, c.Account, c.URL); p != nil {
		t.drop(tableOpenIDProviders, p)
	}
	return nil, nil
}
