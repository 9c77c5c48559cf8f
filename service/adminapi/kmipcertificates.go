package adminapi

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// defaultKMIPDays is the default validity period of a client's certificate.
const defaultKMIPDays = 730

func requestedKey(c *fsm.KMIPClient, csr string) ([]byte, error) {
	public, err := kmipcert.ParseRequest(csr, c.Account, c.Name)
	if err != nil {
		return nil, invalid("The signing request " + err.Error() + ".")
	}
	return public, nil
}

func newKMIPCertificate(r *service.Request, public []byte, days *int) fsm.KMIPCertificate {
	if days == nil {
		days = new(defaultKMIPDays)
	}
	expires := time.UnixMilli(r.Now).UTC().AddDate(0, 0, *days).Truncate(time.Second) // X.509 has no fractions
	return fsm.KMIPCertificate{PublicKey: public, Issued: r.Now, Expires: expires.UnixMilli()}
}

func findKMIPCertificate(c *fsm.KMIPClient, fingerprint string) (int, error) {
	i := slices.IndexFunc(c.Certificates, func(cert fsm.KMIPCertificate) bool { return fingerprintOf(cert) == fingerprint })
	if i < 0 {
		return 0, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The KMIP client " + c.Name + " has no key pair with the fingerprint " + fingerprint + "."}
	}
	return i, nil
}

// kmipCredential issues the certificate for the client's key pair at position i.
func (a *api) kmipCredential(r *service.Request, stored *fsm.KMIPAuthority, c *fsm.KMIPClient, i int) (*wire.KMIPCredential, error) {
	authority, err := kmipcert.Open(a.keyring, &stored.Current)
	if err != nil {
		return nil, err
	}
	certificate, err := authority.IssueClient(c, &c.Certificates[i])
	if err != nil {
		return nil, err
	}
	r.Record.ResponseElements.String("fingerprint", fingerprintOf(c.Certificates[i]))
	return &wire.KMIPCredential{Client: shownKMIPClient(r.View, c), Certificate: certificate, CA: kmipcert.Bundle(stored)}, nil
}

// authorizeRenewal checks that the caller may get another certificate of a client, and returns the client's role.
func authorizeRenewal(r *service.Request, c *fsm.KMIPClient) (*fsm.Identity, error) {
	role, ok := r.View.Identity(c.RoleID)
	if !ok {
		return nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The role of the KMIP client " + c.Name + " was deleted. Revoke the client and create it again."}
	}
	return role, authorizeKMIPCertificate(r, c, role)
}

// repeatKMIPCredential answers a retry with another certificate for the same key and dates.
func (a *api) repeatKMIPCredential(r *service.Request, _ *fsm.IdempotencyRecord) (*wire.KMIPCredential, error) {
	var in wire.RenewKMIPClientRequest // it has all the fields that a creation needs here
	if err := json.Unmarshal(r.Body, &in); err != nil {
		return nil, err
	}
	c, err := namedKMIPClient(r, in.Name)
	if err != nil {
		return nil, err
	}
	if _, err := authorizeRenewal(r, c); err != nil {
		return nil, err
	}
	_, i, err := selectKeyPair(c, &in)
	switch {
	case err != nil:
		return nil, err
	case i < 0:
		return nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The key pair that this request added has been revoked."}
	}
	return a.kmipCredential(r, r.View.KMIPAuthority(), c, i)
}

func checkKMIPRenewal(in *wire.RenewKMIPClientRequest) error {
	if in.CSR != nil && in.Fingerprint != nil {
		return invalid("Only one of 'csr' and 'fingerprint' can be given.")
	}
	return nil
}

// selectKeyPair returns the public key that a renewal is for, and its position among the client's
// certificates, or -1 for a new one.
func selectKeyPair(c *fsm.KMIPClient, in *wire.RenewKMIPClientRequest) (public []byte, i int, err error) {
	i = len(c.Certificates) - 1
	switch {
	case in.CSR != nil:
		public, err = requestedKey(c, *in.CSR)
		return public, slices.IndexFunc(c.Certificates, func(o fsm.KMIPCertificate) bool { return bytes.Equal(o.PublicKey, public) }), err
	case in.Fingerprint != nil:
		i, err = findKMIPCertificate(c, *in.Fingerprint)
	}
	return c.Certificates[i].PublicKey, i, err
}

// renewKMIPClient never ends or shortens a valid certificate, because the client may not have the new
// one yet.
func (a *api) renewKMIPClient(_ context.Context, r *service.Request, in *wire.RenewKMIPClientRequest) (fsm.Args, *wire.KMIPCredential, error) {
	c, err := namedKMIPClient(r, in.Name)
	if err != nil {
		return nil, nil, err
	}
	role, err := authorizeRenewal(r, c)
	if err != nil {
		return nil, nil, err
	}
	public, i, err := selectKeyPair(c, in)
	if err == nil && i < 0 {
		err = checkKMIPTrust(r.View, c, role)
	}
	if err != nil {
		return nil, nil, err
	}
	if i, err = putKMIPCertificate(c, i, newKMIPCertificate(r, public, in.Days)); err != nil {
		return nil, nil, err
	}
	out, err := a.kmipCredential(r, r.View.KMIPAuthority(), c, i)
	return fsm.SetKMIPCertificates{Account: c.Account, Name: c.Name, Certificates: c.Certificates}, out, err
}

// putKMIPCertificate replaces the certificate at position i or, if i is negative, adds one in place of
// those that have expired. It returns the position.
func putKMIPCertificate(c *fsm.KMIPClient, i int, next fsm.KMIPCertificate) (int, error) {
	if i >= 0 {
		next.Expires = max(next.Expires, c.Certificates[i].Expires)
		c.Certificates[i] = next
		return i, nil
	}
	c.Certificates = slices.DeleteFunc(c.Certificates, func(o fsm.KMIPCertificate) bool { return o.Expires <= next.Issued })
	if len(c.Certificates) == fsm.MaxKMIPCertificates {
		return 0, &awstypes.Error{Code: awstypes.CodeLimitExceeded, Message: "The KMIP client " + c.Name + " has two key pairs. Revoke the one that it does not use first."}
	}
	c.Certificates = append(c.Certificates, next)
	return len(c.Certificates) - 1, nil
}

func (a *api) kmipAuthorityOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.GetKMIPAuthorityRequest, wire.GetKMIPAuthorityResponse]{
			Read: a.getKMIPAuthority,
		}.Serve(wire.GetKMIPAuthority),
		service.Op[wire.RotateKMIPAuthorityRequest, wire.RotateAuthorityResponse]{
			Operator: "kmsd:RotateKMIPAuthority", Since: fsm.VersionKMIP,
			Params: func(in *wire.RotateKMIPAuthorityRequest, p *audit.Params) { p.OptBool("finish", in.Finish) },
			Write:  a.rotateKMIPAuthority, Repeat: emptyResponse[wire.RotateAuthorityResponse],
		}.Serve(wire.RotateKMIPAuthority),
	}
}

var errNoKMIPAuthority = &awstypes.Error{Code: awstypes.CodeNotFound, Message: "This cluster has no KMIP CA yet. It is created with the first KMIP client."}

func (a *api) getKMIPAuthority(_ context.Context, r *service.Request, _ *wire.GetKMIPAuthorityRequest) (*wire.GetKMIPAuthorityResponse, error) {
	if r.View == nil {
		return nil, awstypes.ErrUnavailable
	}
	authority := r.View.KMIPAuthority()
	if authority == nil {
		return nil, errNoKMIPAuthority
	}
	return &wire.GetKMIPAuthorityResponse{CA: kmipcert.Bundle(authority), Listener: a.node.KMIPListener()}, nil
}

func (a *api) newKMIPAuthority(ctx context.Context, r *service.Request) (*fsm.AuthorityKey, error) {
	now := time.UnixMilli(r.Now)
	authority, err := service.Heavy(ctx, r, func() (*kmipcert.Authority, error) { return kmipcert.NewAuthority(now) })
	if err != nil {
		return nil, err
	}
	return authority.Seal(a.keyring)
}

func (a *api) rotateKMIPAuthority(ctx context.Context, r *service.Request, in *wire.RotateKMIPAuthorityRequest) (fsm.Args, *wire.RotateAuthorityResponse, error) {
	had := r.View.KMIPAuthority()
	switch {
	case had == nil:
		return nil, nil, errNoKMIPAuthority
	case given(in.Finish) && had.Next == nil:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "There is no next KMIP CA: create one first."}
	case given(in.Finish):
		return fsm.SetKMIPAuthority{Authority: fsm.KMIPAuthority{Current: *had.Next}}, &wire.RotateAuthorityResponse{}, nil
	case had.Next != nil:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "A next KMIP CA already exists. Finish the rotation to activate it."}
	}
	next, err := a.newKMIPAuthority(ctx, r)
	return fsm.SetKMIPAuthority{Authority: fsm.KMIPAuthority{Current: had.Current, Next: next}}, &wire.RotateAuthorityResponse{}, err
}
