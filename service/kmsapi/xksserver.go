package kmsapi

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/xks"
)

// Fleet returns the members of the cluster and their health, which the XKS health check reports as
// the key manager's fleet. It returns by the deadline of ctx.
type Fleet func(ctx context.Context) []xks.Manager

// vendor is the name reported to AWS KMS as the vendor of the proxy and of the key manager.
const vendor = "kmsd"

// StoreOperations returns the operation descriptors of the XKS proxy API, through which AWS KMS uses the
// keys of kmsd's key stores.
func StoreOperations(cfg Config, fleet Fleet) []*service.Operation {
	a := newAPI(cfg)
	return []*service.Operation{
		service.Op[xks.GetHealthStatusRequest, xks.GetHealthStatusResponse]{
			Service: xks.ServiceName, Name: "GetHealthStatus", Store: true, Stale: true,
			Params: func(in *xks.GetHealthStatusRequest, p *audit.Params) { recordCause(p, &in.Metadata) },
			Read: func(ctx context.Context, _ *service.Request, _ *xks.GetHealthStatusRequest) (*xks.GetHealthStatusResponse, error) {
				return a.health(fleet(ctx))
			},
		}.Operation(),
		service.Op[xks.GetKeyMetadataRequest, xks.GetKeyMetadataResponse]{
			Service: xks.ServiceName, Name: "GetKeyMetadata", Store: true, Stale: true,
			// This reveals only the key's state, so the key store's rules need not list the
			// principals that create and describe keys in AWS.
			Keys:   keyStoreRule("kms:DescribeKey", "", service.AnyState, func(*fsm.XKSProxyStore, *xks.GetKeyMetadataRequest) error { return nil }),
			Params: func(in *xks.GetKeyMetadataRequest, p *audit.Params) { recordCause(p, &in.Metadata) },
			Read:   storedKeyMetadata,
		}.Operation(),
		service.Op[xks.EncryptRequest, xks.EncryptResponse]{
			Service: xks.ServiceName, Name: "Encrypt", Store: true, Stale: true, Encrypts: true,
			Keys: keyStoreRule("kms:Encrypt", awstypes.EncryptDecrypt, service.Usable, func(s *fsm.XKSProxyStore, in *xks.EncryptRequest) error {
				return checkStoreRules(s, &in.Metadata)
			}),
			Check:  func(in *xks.EncryptRequest) error { return checkSizes(in.Data, len(in.Plaintext)) },
			Params: func(in *xks.EncryptRequest, p *audit.Params) { recordCause(p, &in.Metadata) },
			Read:   a.encryptExternal,
		}.Operation(),
		service.Op[xks.DecryptRequest, xks.DecryptResponse]{
			Service: xks.ServiceName, Name: "Decrypt", Store: true, Stale: true,
			Keys: keyStoreRule("kms:Decrypt", awstypes.EncryptDecrypt, service.Usable, func(s *fsm.XKSProxyStore, in *xks.DecryptRequest) error {
				return checkStoreRules(s, &in.Metadata)
			}),
			Check:  func(in *xks.DecryptRequest) error { return checkSizes(in.Data, len(in.Ciphertext)) },
			Params: func(in *xks.DecryptRequest, p *audit.Params) { recordCause(p, &in.Metadata) },
			Read:   a.decryptExternal,
		}.Operation(),
	}
}

// keyStoreRule is the key rule for a request from a key store. A Deny of the action in the key
// policy rejects the request.
func keyStoreRule[In any](action string, usage awstypes.KeyUsage, states service.States, allow func(*fsm.XKSProxyStore, *In) error) []service.KeyRule[In] {
	return []service.KeyRule[In]{{Action: action, Usage: usage, States: states, Stored: allow}}
}

// recordCause records the AWS KMS call on whose behalf a request was made. CloudTrail in AWS has
// the same request ID.
func recordCause(p *audit.Params, m *xks.Metadata) {
	p.Object("requestMetadata", func(p *audit.Params) {
		p.String("kmsOperation", m.Operation)
		p.String("kmsRequestId", m.RequestID)
		if m.PrincipalARN != "" {
			p.String("awsPrincipalArn", m.PrincipalARN)
		}
		if m.KeyARN != "" {
			p.String("kmsKeyArn", m.KeyARN)
		}
		p.OptString("kmsViaService", m.ViaService)
		p.OptString("awsSourceVpc", m.SourceVPC)
		p.OptString("awsSourceVpce", m.SourceVPCE)
	})
}

// checkSizes rejects inputs that are larger than AWS KMS needs.
func checkSizes(data []byte, size int) error {
	if size > crypto.MaxPlaintext || len(data) > crypto.MaxExternalData {
		return &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "The text or the additional authenticated data exceeds this proxy's size limit."}
	}
	return nil
}

// checkStoreRules checks a request against the key store's lists of allowed principals, services
// and Regions.
func checkStoreRules(s *fsm.XKSProxyStore, m *xks.Metadata) error {
	arn, _ := awstypes.ParseARN(m.KeyARN)
	via := text(m.ViaService)
	for _, rule := range []struct {
		list               []string
		value, description string
	}{
		{s.Principals, m.PrincipalARN, "for the principal '" + m.PrincipalARN + "'"},
		{s.Services, via, "through the service '" + via + "'"},
		{s.Regions, arn.Region, "in the Region '" + arn.Region + "'"},
	} {
		if len(rule.list) > 0 && !listed(rule.list, rule.value) {
			return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "The key store " + s.Name + " does not allow the use of its keys " + rule.description + "."}
		}
	}
	return nil
}

// listed reports whether the list contains the value, or a prefix of it followed by "*".
func listed(list []string, value string) bool {
	for _, entry := range list {
		start, open := strings.CutSuffix(entry, "*")
		if entry == value || open && strings.HasPrefix(value, start) {
			return true
		}
	}
	return false
}

// health tests encryption and decryption with a temporary key. The response itself proves that the
// state is current and that audit records can be written.
func (a *api) health(fleet []xks.Manager) (*xks.GetHealthStatusResponse, error) {
	key, err := a.newMaterial(service.NewUUID(), awstypes.SymmetricDefault, 0)
	if err != nil {
		return nil, err
	}
	secret, err := a.unseal(key)
	if err != nil {
		return nil, err
	}
	m, err := crypto.OpenMaterial(key.KeyID, secret)
	if err != nil {
		return nil, err
	}
	defer m.Wipe()
	if _, err := encryptFor(m, &xks.EncryptRequest{Plaintext: []byte(vendor), Integrity: "SHA_256"}); err != nil {
		return nil, err
	}
	return &xks.GetHealthStatusResponse{
		FleetSize: len(fleet), Vendor: vendor, Model: fleet[0].Model, EKMVendor: vendor, FleetDetails: fleet[:min(len(fleet), xks.MaxManagers)],
	}, nil
}

func storedKeyMetadata(_ context.Context, r *service.Request, _ *xks.GetKeyMetadataRequest) (*xks.GetKeyMetadataResponse, error) {
	out := &xks.GetKeyMetadataResponse{Spec: xks.SpecAES256, Usage: []string{xks.UsageEncrypt, xks.UsageDecrypt}, Status: xks.StatusDisabled}
	if r.IsUsable(&r.Keys[0]) {
		out.Status = xks.StatusEnabled
	}
	return out, nil
}

func (a *api) encryptExternal(_ context.Context, r *service.Request, in *xks.EncryptRequest) (*xks.EncryptResponse, error) {
	h, err := a.currentMaterial(r, &r.Keys[0])
	if err != nil {
		return nil, err
	}
	defer h.Release()
	r.Record.Additional.String("keyMaterialId", h.Opened().ID())
	return encryptFor(h.Opened(), in)
}

var errNotIntact = errors.New("kmsd: a ciphertext for AWS KMS cannot be decrypted")

// encryptFor encrypts the plaintext of an XKS request. If the request asks for an integrity value,
// that value is computed first and the ciphertext is then decrypted, so corruption in between
// invalidates one of the two (XKS proxy API, appendix C).
func encryptFor(m *crypto.Material, in *xks.EncryptRequest) (*xks.EncryptResponse, error) {
	x, err := m.EncryptExternal(in.Data, in.Plaintext)
	if err != nil {
		return nil, err
	}
	out := &xks.EncryptResponse{Ciphertext: x.Ciphertext, Metadata: x.Metadata, IV: x.IV, Tag: x.Tag}
	if in.Integrity == "" {
		return out, nil
	}
	out.Integrity = out.IntegrityValue(in.Data)
	plaintext, err := m.DecryptExternal(in.Data, x)
	defer crypto.Wipe(plaintext)
	if err != nil || !bytes.Equal(plaintext, in.Plaintext) {
		return nil, errNotIntact
	}
	return out, nil
}

func (a *api) decryptExternal(_ context.Context, r *service.Request, in *xks.DecryptRequest) (*xks.DecryptResponse, error) {
	key := &r.Keys[0]
	x := &crypto.External{Metadata: in.CiphertextMetadata, IV: in.IV, Ciphertext: in.Ciphertext, Tag: in.Tag}
	prefix, ok := x.MaterialPrefix()
	if !ok {
		return nil, invalidCiphertext(nil)
	}
	refusal := invalidCiphertext(nil)
	for id := range materialsWithPrefix(r, key, prefix) {
		if err := checkCiphertextMaterial(r, key, id); err != nil {
			refusal = err // another material may have the same prefix
			continue
		}
		h, ok, err := a.material(r, key, id)
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		plaintext, err := h.Opened().DecryptExternal(in.Data, x)
		h.Release()
		if errors.Is(err, crypto.ErrDamaged) {
			return nil, err
		}
		if err == nil {
			r.Record.Additional.String("keyMaterialId", id)
			return &xks.DecryptResponse{Plaintext: plaintext}, nil
		}
	}
	return nil, refusal
}

// materialsBatchSize is how many of a key's materials are read at a time.
const materialsBatchSize = 100

// materialsWithPrefix yields the IDs of a key's materials that begin with the given digits, the
// current one first. With six digits, a second match is very rare.
func materialsWithPrefix(r *service.Request, key *service.Key, digits string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if strings.HasPrefix(key.CurrentMaterial, digits) && !yield(key.CurrentMaterial) {
			return
		}
		for from, more := uint32(0), true; more; {
			var page []*fsm.Material
			page, more = r.View.Materials(key.MaterialOwner(), from, materialsBatchSize)
			for _, m := range page {
				from = m.Seq + 1
				if strings.HasPrefix(m.ID, digits) && m.ID != key.CurrentMaterial && !yield(m.ID) {
					return
				}
			}
		}
	}
}
