package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// CreateKMIPClientRequest creates a client of the KMIP listener. The role and the key must belong to the caller's
// account.
type CreateKMIPClientRequest struct {
	// Name has 1 to 64 letters, digits, periods, hyphens and underscores, and starts with a letter or
	// a digit.
	Name string `json:"name"`
	// Role is the name or ARN of the role whose permissions the client has.
	Role string `json:"role"`
	// Key is the ARN of the KMS key that encrypts the client's objects. It determines their Region.
	Key string `json:"key"`
	// Group selects the objects that the client sees. The default is a new group with the client's
	// name.
	Group *string `json:"group,omitempty"`
	// Product is a label. With "scylladb", the client's Locate returns the newest object first.
	Product *string `json:"product,omitempty"`
	// CSR is a signing request in PEM, with the account as its organization (O) and Name as its common
	// name (CN).
	CSR string `json:"csr"`
	// Days is the certificate's validity period: 1 to 3,650, by default 730.
	Days *int `json:"days,omitempty"`
}

// RenewKMIPClientRequest asks for a new certificate. Earlier certificates remain valid.
type RenewKMIPClientRequest struct {
	Name string `json:"name"`
	// CSR adds a second key pair, and Fingerprint selects an existing one. The default is the newest.
	CSR         *string `json:"csr,omitempty"`
	Fingerprint *string `json:"fingerprint,omitempty"`
	Days        *int    `json:"days,omitempty"`
}

// RevokeKMIPClientRequest deletes the client, but not its role or objects.
type RevokeKMIPClientRequest struct {
	Name string `json:"name"`
	// Fingerprint revokes only one of the client's two key pairs.
	Fingerprint *string `json:"fingerprint,omitempty"`
}

// ListKMIPClientsRequest asks for the clients of the caller's account.
type ListKMIPClientsRequest struct {
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// GetKMIPAuthorityRequest asks for the certificates that KMIP clients must trust.
type GetKMIPAuthorityRequest struct{}

// RotateKMIPAuthorityRequest creates the next CA or, with Finish, activates it.
type RotateKMIPAuthorityRequest RotateAuthorityRequest

// KMIPClient is a client of the KMIP listener.
type KMIPClient struct {
	Name   string `json:"name"`
	ARN    string `json:"arn"`
	Region string `json:"region"`
	Group  string `json:"group"`
	Key    string `json:"key"`
	// Role is the role's ARN. It is empty if the role was deleted; the client is then refused.
	Role    string    `json:"role,omitempty"`
	Product string    `json:"product,omitempty"`
	Created time.Time `json:"created"`
	// Certificates has an entry for each key pair, the oldest first.
	Certificates []KMIPCertificate `json:"certificates"`
}

// KMIPCertificate describes the latest certificate for a key pair.
type KMIPCertificate struct {
	// Fingerprint is the SHA-256 hash of the SubjectPublicKeyInfo, in hexadecimal.
	Fingerprint string    `json:"fingerprint"`
	Issued      time.Time `json:"issued"`
	Expires     time.Time `json:"expires"`
}

// KMIPCredential is the response to a creation or a renewal. It contains no secret.
type KMIPCredential struct {
	Client KMIPClient `json:"client"`
	// Certificate is the new certificate, and CA holds the certificates to trust. Both are PEM.
	Certificate string `json:"certificate"`
	CA          string `json:"ca"`
}

// ListKMIPClientsResponse holds a page of clients in the order of their names.
type ListKMIPClientsResponse struct {
	Clients []KMIPClient `json:"clients"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// RevokeKMIPClientResponse confirms that no node accepts the revoked keys.
type RevokeKMIPClientResponse struct{}

// GetKMIPAuthorityResponse holds the certificates that KMIP clients must trust, in PEM.
type GetKMIPAuthorityResponse struct {
	CA string `json:"ca"`
	// Listener is that of the node that responds.
	Listener *KMIPListener `json:"listener,omitempty"`
}

// KMIPListener describes what clients see of a node's KMIP listener.
type KMIPListener struct {
	// Port is 0 if the listener is off.
	Port int `json:"port"`
	// Names are the host names and IP addresses in its certificate.
	Names []string `json:"names,omitempty"`
	// OwnCertificate is set if it serves kmip.cert. RootCA is then that chain's root in PEM, if the file has it.
	OwnCertificate bool   `json:"ownCertificate,omitempty"`
	RootCA         string `json:"rootCa,omitempty"`
}

var (
	ruleKMIPClient      = wire.TextRule{Min: 1, Max: 64, Pattern: matching("[a-zA-Z0-9][a-zA-Z0-9_.-]*")}
	ruleKMIPRole        = wire.TextRule{Min: 1, Max: 2048}
	ruleKMIPRequest     = wire.TextRule{Min: 1, Max: 8 << 10, Hidden: true} // it could be a private key by mistake
	ruleKMIPFingerprint = wire.TextRule{Min: 64, Max: 64, Pattern: matching("[0-9a-f]+")}
	ruleKMIPDays        = wire.IntRule{Min: 1, Max: 3650}
)

func (v *CreateKMIPClientRequest) check(c *wire.Checker) {
	requiredText(c, "name", v.Name, &ruleKMIPClient)
	requiredText(c, "role", v.Role, &ruleKMIPRole)
	requiredText(c, "key", v.Key, &ruleKeyARN)
	c.OptionalText("group", v.Group, &ruleKMIPClient)
	c.OptionalText("product", v.Product, &ruleKMIPClient)
	requiredText(c, "csr", v.CSR, &ruleKMIPRequest)
	c.Int("days", v.Days, &ruleKMIPDays)
}

func (v *RenewKMIPClientRequest) check(c *wire.Checker) {
	requiredText(c, "name", v.Name, &ruleKMIPClient)
	c.OptionalText("csr", v.CSR, &ruleKMIPRequest)
	c.OptionalText("fingerprint", v.Fingerprint, &ruleKMIPFingerprint)
	c.Int("days", v.Days, &ruleKMIPDays)
}

func (v *RevokeKMIPClientRequest) check(c *wire.Checker) {
	requiredText(c, "name", v.Name, &ruleKMIPClient)
	c.OptionalText("fingerprint", v.Fingerprint, &ruleKMIPFingerprint)
}

func (v *ListKMIPClientsRequest) check(c *wire.Checker) {
	c.OptionalText("marker", v.Marker, &ruleMarker)
}

// AppendJSON implements wire.Response.
func (v *KMIPCredential) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ListKMIPClientsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RevokeKMIPClientResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *GetKMIPAuthorityResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
