package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// MaxInventoryLimit is the maximum number of keys in a ListKeyInventory page.
const MaxInventoryLimit = 1000

// MaxNamedKeys is the maximum length of ListKeyInventoryRequest.Keys.
const MaxNamedKeys = 500

// ListKeyInventoryRequest returns the keys of the caller's account, in the Region of the signature, that match
// every given filter. A fact that the caller may not read matches no filter, and sorts like a missing one.
type ListKeyInventoryRequest struct {
	// Search is a case-insensitive substring of a key's ID, an alias or the description. Text that
	// begins with "alias/" is compared only with aliases. A whole key ID or ARN finds only that key.
	Search *string `json:"search,omitempty"`
	// Keys has key IDs, and aliases with "alias/". If it is set, only their keys are examined.
	Keys []string `json:"keys,omitempty"`
	// A key matches each of these lists if it has one of the values.
	States    []string `json:"states,omitempty"`
	KeySpecs  []string `json:"keySpecs,omitempty"`
	KeyUsages []string `json:"keyUsages,omitempty"`
	Origins   []string `json:"origins,omitempty"`

	KeyManager      *string `json:"keyManager,omitempty"`
	MultiRegion     *bool   `json:"multiRegion,omitempty"`
	RotationEnabled *bool   `json:"rotationEnabled,omitempty"`
	// UnusedSince matches keys whose last cryptographic use, or else their creation, was before this time, in Unix seconds.
	UnusedSince *int64 `json:"unusedSince,omitempty"`
	// Tags must all match. Each is KEY=VALUE, or KEY for any value.
	Tags []string `json:"tags,omitempty"`
	// AliasPrefix matches keys with an alias that begins with this text, including "alias/", in the same case.
	AliasPrefix *string `json:"aliasPrefix,omitempty"`
	// UnfinishedFor matches keys with the description that kmsd key create gives a key until it has this alias.
	// The response then has no Unreadable.
	UnfinishedFor *string `json:"unfinishedFor,omitempty"`
	// OwnedBy matches keys whose tag kmsd:prefix is this prefix, such as "prod/pay/", or one below it.
	OwnedBy *string `json:"ownedBy,omitempty"`
	// NotOwnedBy matches keys that OwnedBy would match for none of these prefixes.
	NotOwnedBy []string `json:"notOwnedBy,omitempty"`
	// Sort is the JSON name of a member of InventoryKey, or "alias" for the first alias. The default
	// is keyId. Keys without a value come last in both directions. In ascending order of keyId, a page
	// resumes at its marker and repeats the counts of its batch's first page. In any other order,
	// each page examines its whole batch.
	Sort       *string `json:"sort,omitempty"`
	Descending *bool   `json:"descending,omitempty"`
	// Limit is the maximum number of keys in the page. The default is 50.
	Limit *int `json:"limit,omitempty"`
	// Marker is the NextMarker of the previous page. Only Limit may differ from that page's request.
	Marker *string `json:"marker,omitempty"`
}

// ListKeyInventoryResponse is a page of keys.
type ListKeyInventoryResponse struct {
	Keys []InventoryKey `json:"keys"`
	// Total is the number of examined keys that match, over all pages.
	Total int `json:"total"`
	// KeyCount is the number of the account's keys in the Region.
	KeyCount int `json:"keyCount"`
	// Examined is the number of keys that the filters, the order and Total cover.
	Examined int `json:"examined"`
	// Partial is set if one call cannot examine all keys. They are then examined in batches, and
	// the markers lead through the pages of one batch after another. A page may be empty.
	Partial bool `json:"partial,omitempty"`
	// Unreadable counts, by action, the examined keys on which a filter or the order needed an action
	// that the caller is denied.
	Unreadable map[string]int `json:"unreadable,omitempty"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
	// NextBatch is a marker that skips the rest of this batch. It equals NextMarker on a batch's
	// last page, and is empty unless the result is partial and has a next page.
	NextBatch string `json:"nextBatch,omitempty"`
}

// InventoryKey holds the facts about a key that the caller may read.
type InventoryKey struct {
	KeyID  string `json:"keyId"`
	KeyARN string `json:"keyArn"`
	// Aliases requires kms:ListAliases.
	Aliases []string `json:"aliases,omitempty"`
	// These require kms:DescribeKey.
	Description  string    `json:"description,omitempty"`
	State        string    `json:"state,omitempty"`
	KeySpec      string    `json:"keySpec,omitempty"`
	KeyUsage     string    `json:"keyUsage,omitempty"`
	Origin       string    `json:"origin,omitempty"`
	KeyManager   string    `json:"keyManager,omitempty"`
	MultiRegion  bool      `json:"multiRegion,omitempty"`
	Created      time.Time `json:"created,omitzero"`
	DeletionDate time.Time `json:"deletionDate,omitzero"`
	ValidTo      time.Time `json:"validTo,omitzero"` // when imported material expires
	// These require kms:GetKeyLastUsage.
	LastUsed      time.Time `json:"lastUsed,omitzero"`
	LastOperation string    `json:"lastOperation,omitempty"`
	// These require kms:GetKeyRotationStatus.
	RotationEnabled bool      `json:"rotationEnabled,omitempty"`
	RotationPeriod  int       `json:"rotationPeriodInDays,omitempty"`
	NextRotation    time.Time `json:"nextRotation,omitzero"`
	// Tags requires kms:ListResourceTags.
	Tags []InventoryTag `json:"tags,omitempty"`
	// LastRotation requires kms:ListKeyRotations.
	LastRotation time.Time `json:"lastRotation,omitzero"`
	// Denied lists those of the six actions that the caller is denied on this key.
	Denied []string `json:"denied,omitempty"`
}

// InventoryTag is a tag of a key.
type InventoryTag struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

func listOf(values ...string) wire.ListRule {
	return wire.ListRule{Max: len(values), Element: &wire.TextRule{Values: values}}
}

var (
	ruleInventorySearch = wire.TextRule{Min: 1, Max: 256}
	ruleInventoryKeys   = wire.ListRule{Max: MaxNamedKeys, Element: &ruleInventorySearch}
	ruleInventoryStates = listOf(
		"Creating", "Enabled", "Disabled", "PendingDeletion", "PendingImport", "PendingReplicaDeletion", "Unavailable", "Updating",
	)
	ruleInventorySpecs = listOf(
		"SYMMETRIC_DEFAULT", "RSA_2048", "RSA_3072", "RSA_4096", "ECC_NIST_P256", "ECC_NIST_P384", "ECC_NIST_P521",
		"ECC_SECG_P256K1", "ECC_NIST_EDWARDS25519", "HMAC_224", "HMAC_256", "HMAC_384", "HMAC_512", "SM2",
		"ML_DSA_44", "ML_DSA_65", "ML_DSA_87", "ML_KEM_512", "ML_KEM_768", "ML_KEM_1024",
	)
	ruleInventoryUsages  = listOf("ENCRYPT_DECRYPT", "SIGN_VERIFY", "GENERATE_VERIFY_MAC", "KEY_AGREEMENT", "ENCAPSULATE_DECAPSULATE")
	ruleInventoryOrigins = listOf("AWS_KMS", "EXTERNAL", "AWS_CLOUDHSM", "EXTERNAL_KEY_STORE")
	ruleInventoryManager = wire.TextRule{Values: []string{"CUSTOMER", "AWS"}}
	ruleInventoryTags    = wire.ListRule{Max: 10, Element: &wire.TextRule{Min: 1, Max: 128 + len("=") + 256}}
	ruleInventoryOwner   = wire.TextRule{Min: 1, Max: 256}
	ruleInventoryOwners  = wire.ListRule{Max: 100, Element: &ruleInventoryOwner}
	ruleInventorySort    = wire.TextRule{Values: []string{
		"keyId", "alias", "description", "state", "keySpec", "keyUsage", "origin", "created", "lastUsed", "nextRotation",
		"deletionDate", "tags", "validTo", "lastRotation",
	}}
	ruleInventoryLimit  = wire.IntRule{Min: 1, Max: MaxInventoryLimit}
	ruleInventoryMarker = wire.TextRule{Min: 1, Max: 1024}
)

func (v *ListKeyInventoryRequest) check(c *wire.Checker) {
	c.OptionalText("search", v.Search, &ruleInventorySearch)
	c.Texts("keys", v.Keys, &ruleInventoryKeys)
	c.Texts("states", v.States, &ruleInventoryStates)
	c.Texts("keySpecs", v.KeySpecs, &ruleInventorySpecs)
	c.Texts("keyUsages", v.KeyUsages, &ruleInventoryUsages)
	c.Texts("origins", v.Origins, &ruleInventoryOrigins)
	c.OptionalText("keyManager", v.KeyManager, &ruleInventoryManager)
	c.Texts("tags", v.Tags, &ruleInventoryTags)
	c.OptionalText("aliasPrefix", v.AliasPrefix, &ruleInventorySearch)
	c.OptionalText("unfinishedFor", v.UnfinishedFor, &ruleInventorySearch)
	c.OptionalText("ownedBy", v.OwnedBy, &ruleInventoryOwner)
	c.Texts("notOwnedBy", v.NotOwnedBy, &ruleInventoryOwners)
	c.OptionalText("sort", v.Sort, &ruleInventorySort)
	c.Int("limit", v.Limit, &ruleInventoryLimit)
	c.OptionalText("marker", v.Marker, &ruleInventoryMarker)
}

// AppendJSON implements wire.Response.
func (v *ListKeyInventoryResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
