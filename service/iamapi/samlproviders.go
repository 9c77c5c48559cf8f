package iamapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/saml"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

func samlProviderOps() []*service.Operation {
	return []*service.Operation{
		iamOp("CreateSAMLProvider", service.Op[wire.CreateSAMLProviderRequest, wire.CreateSAMLProviderResponse]{
			Once: true, Makes: true,
			Check: func(in *wire.CreateSAMLProviderRequest) error {
				return cmp.Or(
					resourceTags.check(in.Tags),
					checkUnencrypted(in.AssertionEncryptionMode, in.AddPrivateKey != nil),
					checkNoIdentityCenter(in.ContextProvider, in.IdentityCenterInstanceArn),
				)
			},
			On: func(r *service.Request, in *wire.CreateSAMLProviderRequest) service.Resource {
				return service.Resource{ARN: (&fsm.SAMLProvider{Account: r.Principal.Account, Name: in.Name}).ARN()}
			},
			Also:       func(in *wire.CreateSAMLProviderRequest) []string { return tagAction("iam:TagSAMLProvider", in.Tags) },
			Conditions: func(in *wire.CreateSAMLProviderRequest, key string) []string { return tagCondition(in.Tags, key) },
			Params: func(in *wire.CreateSAMLProviderRequest, p *audit.Params) {
				p.String("name", in.Name)
				recordMetadata(p, &in.SAMLMetadataDocument)
				recordTags(p, in.Tags)
			},
			Write: createSAMLProvider,
		}),
		iamOp("ListSAMLProviders", service.Op[wire.ListSAMLProvidersRequest, wire.ListSAMLProvidersResponse]{Read: listSAMLProviders}),
		samlProviderOp("GetSAMLProvider", func(in *wire.GetSAMLProviderRequest) string { return in.SAMLProviderArn },
			service.Op[wire.GetSAMLProviderRequest, wire.GetSAMLProviderResponse]{Read: getSAMLProvider}),
		samlProviderOp("UpdateSAMLProvider", func(in *wire.UpdateSAMLProviderRequest) string { return in.SAMLProviderArn },
			service.Op[wire.UpdateSAMLProviderRequest, wire.UpdateSAMLProviderResponse]{
				Check: func(in *wire.UpdateSAMLProviderRequest) error {
					return cmp.Or(
						checkUnencrypted(in.AssertionEncryptionMode, in.AddPrivateKey != nil || in.RemovePrivateKey != nil),
						checkNoIdentityCenter(in.ContextProvider, in.IdentityCenterInstanceArn),
					)
				},
				Params: func(in *wire.UpdateSAMLProviderRequest, p *audit.Params) { recordMetadata(p, in.SAMLMetadataDocument) },
				Write:  updateSAMLProvider,
			}),
		samlProviderOp("DeleteSAMLProvider", func(in *wire.DeleteSAMLProviderRequest) string { return in.SAMLProviderArn },
			service.Op[wire.DeleteSAMLProviderRequest, service.None]{Once: true, Write: deleteSAMLProvider}),
		samlProviderOp("ListSAMLProviderTags", func(in *wire.ListSAMLProviderTagsRequest) string { return in.SAMLProviderArn },
			service.Op[wire.ListSAMLProviderTagsRequest, wire.ListSAMLProviderTagsResponse]{
				Params: func(in *wire.ListSAMLProviderTagsRequest, p *audit.Params) {
					pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
				},
				Read: listSAMLProviderTags,
			}),
		samlProviderOp("TagSAMLProvider", func(in *wire.TagSAMLProviderRequest) string { return in.SAMLProviderArn },
			service.Op[wire.TagSAMLProviderRequest, service.None]{
				Check:      func(in *wire.TagSAMLProviderRequest) error { return resourceTags.checkAdded(in.Tags) },
				Conditions: func(in *wire.TagSAMLProviderRequest, key string) []string { return tagCondition(in.Tags, key) },
				Params:     func(in *wire.TagSAMLProviderRequest, p *audit.Params) { recordTags(p, in.Tags) },
				Write: func(_ context.Context, r *service.Request, in *wire.TagSAMLProviderRequest) (fsm.Args, *service.None, error) {
					p, err := samlProvider(r, in.SAMLProviderArn)
					p.Tags = resourceTags.with(p.Tags, in.Tags)
					return fsm.SetSAMLProvider{Provider: p}, nil, err
				},
			}),
		samlProviderOp("UntagSAMLProvider", func(in *wire.UntagSAMLProviderRequest) string { return in.SAMLProviderArn },
			service.Op[wire.UntagSAMLProviderRequest, service.None]{
				Conditions: func(in *wire.UntagSAMLProviderRequest, key string) []string { return untagCondition(in.TagKeys, key) },
				Params:     func(in *wire.UntagSAMLProviderRequest, p *audit.Params) { p.Strings("tagKeys", in.TagKeys) },
				Write: func(_ context.Context, r *service.Request, in *wire.UntagSAMLProviderRequest) (fsm.Args, *service.None, error) {
					p, err := samlProvider(r, in.SAMLProviderArn)
					p.Tags = resourceTags.without(p.Tags, in.TagKeys)
					return fsm.SetSAMLProvider{Provider: p}, nil, err
				},
			}),
	}
}

const (
	// samlParam is CloudTrail's name for the ARN in requests and responses.
	samlParam = "sAMLProviderArn"
	// samlKind is the prefix of the resource in a provider's ARN.
	samlKind = "saml-provider/"
)

// samlProviderOp is providerOp for a SAML provider.
func samlProviderOp[In, Out any](name string, arn func(*In) string, o service.Op[In, Out]) *service.Operation {
	return opByARN(name, samlParam, arn, o, func(r *service.Request, arn string) ([]fsm.Tag, error) {
		p, err := samlProvider(r, arn)
		return p.Tags, err
	})
}

// samlProvider returns a copy of a provider of the caller's account, as commands take it. Errors:
// InvalidInput, NoSuchEntity, AccessDenied.
func samlProvider(r *service.Request, arn string) (p fsm.SAMLProvider, err error) {
	name, err := providerName(r, samlKind, arn)
	if err != nil {
		return p, err
	}
	found, ok := r.View.SAMLProvider(r.Principal.Account, name)
	if !ok {
		return p, noSuch("Manifest not found for arn " + arn)
	}
	p = *found
	p.ModIndex = 0
	return p, nil
}

// checkUnencrypted rejects the settings for encrypted assertions. Supporting them would let
// unauthenticated callers have chosen ciphertexts decrypted with a private key and then with
// AES-CBC.
func checkUnencrypted(mode string, privateKey bool) error {
	if mode == "Required" || privateKey {
		return invalidInput("Encrypted SAML assertions are not supported.")
	}
	return nil
}

// maxRecordedMetadata is the size of the largest metadata document that an audit record includes,
// in bytes. Larger ones are recorded by their hash.
const maxRecordedMetadata = 8 << 10

func recordMetadata(p *audit.Params, document *string) {
	if document != nil && len(*document) > maxRecordedMetadata {
		document = new(fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(*document))))
	}
	p.OptString("sAMLMetadataDocument", document)
}

// setMetadata stores a metadata document and its keys in the provider. A document without an
// expiration is reported as valid for a hundred years.
func setMetadata(r *service.Request, p *fsm.SAMLProvider, document string) error {
	m, err := saml.ParseMetadata(document)
	if err != nil {
		return err
	}
	if m.ValidUntil.IsZero() {
		m.ValidUntil = time.UnixMilli(r.Now).UTC().AddDate(100, 0, 0)
	}
	p.Metadata, p.ValidUntil, p.Keys = document, m.ValidUntil.UnixMilli(), nil
	for _, key := range m.Keys {
		p.Keys = append(p.Keys, fsm.SAMLKey(key))
	}
	return nil
}

func createSAMLProvider(_ context.Context, r *service.Request, in *wire.CreateSAMLProviderRequest) (fsm.Args, *wire.CreateSAMLProviderResponse, error) {
	p := fsm.SAMLProvider{
		Account: r.Principal.Account, Name: in.Name, UUID: service.NewUniqueID("SAMLSP"), Created: r.Now,
		Tags: resourceTags.with(nil, in.Tags), Encryption: in.AssertionEncryptionMode,
	}
	if err := setMetadata(r, &p, in.SAMLMetadataDocument); err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String(samlParam, p.ARN())
	return fsm.CreateSAMLProvider{Provider: p}, &wire.CreateSAMLProviderResponse{SAMLProviderArn: new(p.ARN()), Tags: tagsByKey(p.Tags)}, nil
}

func updateSAMLProvider(_ context.Context, r *service.Request, in *wire.UpdateSAMLProviderRequest) (fsm.Args, *wire.UpdateSAMLProviderResponse, error) {
	p, err := samlProvider(r, in.SAMLProviderArn)
	if err == nil && in.SAMLMetadataDocument != nil {
		err = setMetadata(r, &p, *in.SAMLMetadataDocument)
	}
	if err != nil {
		return nil, nil, err
	}
	p.Encryption = cmp.Or(in.AssertionEncryptionMode, p.Encryption)
	r.Record.ResponseElements.String(samlParam, p.ARN())
	return fsm.SetSAMLProvider{Provider: p}, &wire.UpdateSAMLProviderResponse{SAMLProviderArn: new(p.ARN())}, nil
}

func deleteSAMLProvider(_ context.Context, r *service.Request, in *wire.DeleteSAMLProviderRequest) (fsm.Args, *service.None, error) {
	p, err := samlProvider(r, in.SAMLProviderArn)
	return fsm.DeleteSAMLProvider{Account: p.Account, Name: p.Name}, nil, err
}

func getSAMLProvider(_ context.Context, r *service.Request, in *wire.GetSAMLProviderRequest) (*wire.GetSAMLProviderResponse, error) {
	p, err := samlProvider(r, in.SAMLProviderArn)
	if err != nil {
		return nil, err
	}
	return &wire.GetSAMLProviderResponse{
		SAMLProviderUUID: &p.UUID, SAMLMetadataDocument: &p.Metadata, CreateDate: at(p.Created), ValidUntil: at(p.ValidUntil),
		Tags: tagsByKey(p.Tags), AssertionEncryptionMode: p.Encryption,
	}, nil
}

func listSAMLProviders(_ context.Context, r *service.Request, _ *wire.ListSAMLProvidersRequest) (*wire.ListSAMLProvidersResponse, error) {
	out := new(wire.ListSAMLProvidersResponse)
	for _, p := range r.View.SAMLProviders(r.Principal.Account) {
		out.SAMLProviderList = append(out.SAMLProviderList, wire.SAMLProviderListEntry{
			Arn: new(p.ARN()), ValidUntil: at(p.ValidUntil), CreateDate: at(p.Created),
		})
	}
	return out, nil
}

func listSAMLProviderTags(_ context.Context, r *service.Request, in *wire.ListSAMLProviderTagsRequest) (*wire.ListSAMLProviderTagsResponse, error) {
	p, err := samlProvider(r, in.SAMLProviderArn)
	if err != nil {
		return nil, err
	}
	page, err := tagPage(pager{list: "ListSAMLProviderTags " + p.ARN(), marker: in.Marker, maxItems: in.MaxItems}, p.Tags)
	if err != nil {
		return nil, err
	}
	return &wire.ListSAMLProviderTagsResponse{Tags: page.items, IsTruncated: page.truncated, Marker: page.marker}, nil
}
