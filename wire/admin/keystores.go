package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// KeyStoreRules define which keys AWS KMS may use through a key store, and for whom. An entry in
// Principals, Services or Regions that ends in * matches by prefix.
type KeyStoreRules struct {
	Name string   `json:"name"`           // 1 to 64 letters, digits, hyphens and underscores
	Keys []string `json:"keys,omitempty"` // ARNs
	// Principals, Services and Regions restrict the calls that AWS KMS forwards. An empty list
	// allows all.
	Principals []string `json:"principals,omitempty"`
	Services   []string `json:"services,omitempty"`
	Regions    []string `json:"regions,omitempty"`
	// Rate is each node's limit in requests per second. Zero means unlimited.
	Rate *int `json:"rate,omitempty"`
}

// CreateKeyStoreRequest lets AWS KMS use keys of the caller's account as an external key store.
type CreateKeyStoreRequest KeyStoreRules

// SetKeyStoreRequest changes the rules of a key store. Omitted fields are unchanged. An empty list of principals,
// services or Regions allows all.
type SetKeyStoreRequest KeyStoreRules

// ListKeyStoresRequest asks for the key stores of the caller's account.
type ListKeyStoresRequest struct {
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// RotateKeyStoreRequest adds a second credential alongside the one that AWS KMS has.
type RotateKeyStoreRequest struct {
	Name string `json:"name"`
	// Finish revokes the old credential instead.
	Finish *bool `json:"finish,omitempty"`
	// Cancel revokes the new credential instead, unless it has been used.
	Cancel *bool `json:"cancel,omitempty"`
}

// DeleteKeyStoreRequest deletes a key store. AWS KMS can then no longer use the store's keys.
type DeleteKeyStoreRequest struct {
	Name string `json:"name"`
}

// KeyStoreCredential holds the settings that AWS KMS needs to connect to a key store.
type KeyStoreCredential struct {
	// URIPathPrefix precedes /kms/xks/v1 in AWS KMS's XksProxyUriPath.
	URIPathPrefix string `json:"uriPathPrefix"`
	AccessKeyID   string `json:"accessKeyId"`
	// SecretAccessKey is empty if the call revoked the old credential.
	SecretAccessKey wire.SensitiveString `json:"secretAccessKey,omitempty"`
}

// KeyStore is a key store without its secrets.
type KeyStore struct {
	Name          string    `json:"name"`
	URIPathPrefix string    `json:"uriPathPrefix"`
	Created       time.Time `json:"created"`
	// The following fields are as in KeyStoreRules.
	Keys        []string         `json:"keys"`
	Principals  []string         `json:"principals,omitempty"`
	Services    []string         `json:"services,omitempty"`
	Regions     []string         `json:"regions,omitempty"`
	Rate        int              `json:"rate,omitempty"`
	Credentials []KeyStoreAccess `json:"credentials"`
}

// KeyStoreAccess is a credential of a key store.
type KeyStoreAccess struct {
	AccessKeyID string    `json:"accessKeyId"`
	Created     time.Time `json:"created"`
	// LastUsed is when AWS KMS last signed a request with the credential. Use on other nodes
	// appears within two minutes.
	LastUsed *time.Time `json:"lastUsed,omitempty"`
}

// ListKeyStoresResponse holds a page of the key stores in the order of their names.
type ListKeyStoresResponse struct {
	KeyStores []KeyStore `json:"keyStores"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// SetKeyStoreResponse confirms that the rules are in effect.
type SetKeyStoreResponse struct{}

// DeleteKeyStoreResponse confirms that the key store was deleted.
type DeleteKeyStoreResponse struct{}

// The bounds of a key store.
const (
	MaxStoreKeys  = 300
	MaxStoreRules = 50
	MaxStoreRate  = 1_000_000
)

var (
	ruleStoreName = wire.TextRule{Min: 1, Max: 64, Pattern: matching("[a-zA-Z0-9_-]+")}
	ruleStoreKeys = wire.ListRule{Min: 1, Max: MaxStoreKeys, Element: &ruleKeyARN}
	ruleStoreList = wire.ListRule{Max: MaxStoreRules, Element: &wire.TextRule{Min: 1, Max: 256}}
	ruleStoreRate = wire.IntRule{Max: MaxStoreRate}
)

func (v *CreateKeyStoreRequest) check(c *wire.Checker) {
	(*SetKeyStoreRequest)(v).check(c)
	c.Required("keys", v.Keys != nil)
}

func (v *SetKeyStoreRequest) check(c *wire.Checker) {
	requiredText(c, "name", v.Name, &ruleStoreName)
	c.Texts("keys", v.Keys, &ruleStoreKeys)
	c.Texts("principals", v.Principals, &ruleStoreList)
	c.Texts("services", v.Services, &ruleStoreList)
	c.Texts("regions", v.Regions, &ruleStoreList)
	c.Int("rate", v.Rate, &ruleStoreRate)
}

func (v *ListKeyStoresRequest) check(c *wire.Checker) {
	c.OptionalText("marker", v.Marker, &ruleMarker)
}

func (v *RotateKeyStoreRequest) check(c *wire.Checker) {
	requiredText(c, "name", v.Name, &ruleStoreName)
}

func (v *DeleteKeyStoreRequest) check(c *wire.Checker) {
	requiredText(c, "name", v.Name, &ruleStoreName)
}

// AppendJSON implements wire.Response. It is the only way to print the secret.
func (v *KeyStoreCredential) AppendJSON(dst []byte) []byte {
	dst = wire.AppendText(append(dst, '{'), "uriPathPrefix", v.URIPathPrefix)
	dst = wire.AppendText(dst, "accessKeyId", v.AccessKeyID)
	return append(wire.AppendEnum(dst, "secretAccessKey", string(v.SecretAccessKey)), '}')
}

// AppendJSON implements wire.Response.
func (v *ListKeyStoresResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *SetKeyStoreResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *DeleteKeyStoreResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
