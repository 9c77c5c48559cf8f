package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// CreateKMIPObjectRequest creates an active AES key for encryption and decryption. The caller needs kmip:Create on
// the client's group, and kms:GenerateDataKey on its KMS key.
type CreateKMIPObjectRequest struct {
	// Client is the name of a KMIP client of the caller's account, whose group and KMS key the object gets.
	Client string `json:"client"`
	// Name is the attribute Name, which no other object of the group may have.
	Name string `json:"name"`
	// Bits is 128, 192 or, by default, 256.
	Bits *int `json:"bits,omitempty"`
}

// CreateKMIPObjectResponse identifies the new object.
type CreateKMIPObjectResponse struct {
	ID  string `json:"id"`
	ARN string `json:"arn"`
}

// ListKMIPObjectsRequest asks for the objects of the caller's account that are not destroyed.
type ListKMIPObjectsRequest struct {
	Group *string `json:"group,omitempty"`
	// Name selects the objects with exactly this name. It requires Group.
	Name *string `json:"name,omitempty"`
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// ListKMIPObjectsResponse holds a page of objects, ordered by group, Region and creation.
type ListKMIPObjectsResponse struct {
	Objects []KMIPObject `json:"objects"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// KMIPObject describes an object, without its value.
type KMIPObject struct {
	// ID is the Unique Identifier.
	ID     string   `json:"id"`
	ARN    string   `json:"arn"`
	Region string   `json:"region"`
	Group  string   `json:"group"`
	Names  []string `json:"names"`
	// Type is SymmetricKey, SecretData, PrivateKey, PublicKey or OpaqueObject.
	Type      string `json:"type"`
	Algorithm string `json:"algorithm,omitempty"`
	Bits      int    `json:"bits,omitempty"`
	// State is PreActive, Active, Deactivated or Compromised. It is empty for an OpaqueObject.
	State string `json:"state,omitempty"`
	// Key is the ARN of the KMS key that encrypts the object.
	Key     string    `json:"key"`
	Created time.Time `json:"created"`
	Changed time.Time `json:"changed"`
}

var (
	ruleKMIPObjectOwner  = wire.TextRule{Min: 1, Max: 64, Pattern: matching("[a-zA-Z0-9][a-zA-Z0-9_.-]*")}
	ruleKMIPObjectName   = wire.TextRule{Min: 1, Max: 1024}
	ruleKMIPObjectMarker = wire.TextRule{Min: 1, Max: 512}
	ruleKMIPObjectBits   = wire.IntRule{Min: 128, Max: 256}
)

func (v *CreateKMIPObjectRequest) check(c *wire.Checker) {
	requiredText(c, "client", v.Client, &ruleKMIPObjectOwner)
	requiredText(c, "name", v.Name, &ruleKMIPObjectName)
	c.Int("bits", v.Bits, &ruleKMIPObjectBits)
}

func (v *ListKMIPObjectsRequest) check(c *wire.Checker) {
	c.OptionalText("group", v.Group, &ruleKMIPObjectOwner)
	c.OptionalText("name", v.Name, &ruleKMIPObjectName)
	c.OptionalText("marker", v.Marker, &ruleKMIPObjectMarker)
}

// AppendJSON implements wire.Response.
func (v *CreateKMIPObjectResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ListKMIPObjectsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
