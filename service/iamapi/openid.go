package iamapi

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

const httpsScheme = "https://"

// openIDKind is the prefix of the resource in a provider's ARN.
const openIDKind = "oidc-provider/"

func openIDOps() []*service.Operation {
	return []*service.Operation{
		iamOp("CreateOpenIDConnectProvider", service.Op[wire.CreateOpenIDConnectProviderRequest, wire.CreateOpenIDConnectProviderResponse]{
			Once: true, Makes: true, Check: checkNewProvider,
			On: func(r *service.Request, in *wire.CreateOpenIDConnectProviderRequest) service.Resource {
				return service.Resource{ARN: newProvider(r, in).ARN()}
			},
			Also: func(in *wire.CreateOpenIDConnectProviderRequest) []string {
				return tagAction("iam:TagOpenIDConnectProvider", in.Tags)
			},
			Conditions: func(in *wire.CreateOpenIDConnectProviderRequest, key string) []string {
				return tagCondition(in.Tags, key)
			},
			Params: func(in *wire.CreateOpenIDConnectProviderRequest, p *audit.Params) {
				p.String("url", in.Url)
				p.Strings("clientIDList", in.ClientIDList)
				p.Strings("thumbprintList", in.ThumbprintList)
				recordTags(p, in.Tags)
			},
			Write: createOpenIDProvider,
		}),
		iamOp("ListOpenIDConnectProviders", service.Op[wire.ListOpenIDConnectProvidersRequest, wire.ListOpenIDConnectProvidersResponse]{
			Read: listOpenIDProviders,
		}),
		providerOp("GetOpenIDConnectProvider", func(in *wire.GetOpenIDConnectProviderRequest) string { return in.OpenIDConnectProviderArn },
			service.Op[wire.GetOpenIDConnectProviderRequest, wire.GetOpenIDConnectProviderResponse]{Read: getOpenIDProvider}),
		providerOp("ListOpenIDConnectProviderTags", func(in *wire.ListOpenIDConnectProviderTagsRequest) string { return in.OpenIDConnectProviderArn },
			service.Op[wire.ListOpenIDConnectProviderTagsRequest, wire.ListOpenIDConnectProviderTagsResponse]{
				Params: func(in *wire.ListOpenIDConnectProviderTagsRequest, p *audit.Params) {
					pager{marker: in.Marker, maxItems: in.MaxItems}.record(p)
				},
				Read: listOpenIDProviderTags,
			}),
		providerOp("DeleteOpenIDConnectProvider", func(in *wire.DeleteOpenIDConnectProviderRequest) string { return in.OpenIDConnectProviderArn },
			service.Op[wire.DeleteOpenIDConnectProviderRequest, service.None]{Once: true, Write: deleteOpenIDProvider}),
		providerUpdate("AddClientIDToOpenIDConnectProvider",
			func(in *wire.AddClientIDToOpenIDConnectProviderRequest) string { return in.OpenIDConnectProviderArn },
			service.Op[wire.AddClientIDToOpenIDConnectProviderRequest, service.None]{
				Params: named("clientID", func(in *wire.AddClientIDToOpenIDConnectProviderRequest) string { return in.ClientID }),
			},
			func(in *wire.AddClientIDToOpenIDConnectProviderRequest, p *fsm.OpenIDProvider) {
				if !slices.Contains(p.ClientIDs, in.ClientID) {
					p.ClientIDs = append(slices.Clone(p.ClientIDs), in.ClientID)
				}
			}),
		providerUpdate("RemoveClientIDFromOpenIDConnectProvider", func(in *wire.RemoveClientIDFromOpenIDConnectProviderRequest) string {
			return in.OpenIDConnectProviderArn
		},
			service.Op[wire.RemoveClientIDFromOpenIDConnectProviderRequest, service.None]{
				Params: named("clientID", func(in *wire.RemoveClientIDFromOpenIDConnectProviderRequest) string { return in.ClientID }),
			},
			func(in *wire.RemoveClientIDFromOpenIDConnectProviderRequest, p *fsm.OpenIDProvider) {
				p.ClientIDs = slices.DeleteFunc(slices.Clone(p.ClientIDs), func(id string) bool { return id == in.ClientID })
			}),
		providerUpdate("UpdateOpenIDConnectProviderThumbprint",
			func(in *wire.UpdateOpenIDConnectProviderThumbprintRequest) string { return in.OpenIDConnectProviderArn },
			service.Op[wire.UpdateOpenIDConnectProviderThumbprintRequest, service.None]{
				Check: checkThumbprintUpdate,
				Params: func(in *wire.UpdateOpenIDConnectProviderThumbprintRequest, p *audit.Params) {
					p.Strings("thumbprintList", in.ThumbprintList)
				},
			},
			func(in *wire.UpdateOpenIDConnectProviderThumbprintRequest, p *fsm.OpenIDProvider) {
				p.Thumbprints = lowercase(in.ThumbprintList)
			}),
		providerUpdate("TagOpenIDConnectProvider", func(in *wire.TagOpenIDConnectProviderRequest) string { return in.OpenIDConnectProviderArn },
			service.Op[wire.TagOpenIDConnectProviderRequest, service.None]{
				Check:      func(in *wire.TagOpenIDConnectProviderRequest) error { return resourceTags.checkAdded(in.Tags) },
				Conditions: func(in *wire.TagOpenIDConnectProviderRequest, key string) []string { return tagCondition(in.Tags, key) },
				Params:     func(in *wire.TagOpenIDConnectProviderRequest, p *audit.Params) { recordTags(p, in.Tags) },
			},
			func(in *wire.TagOpenIDConnectProviderRequest, p *fsm.OpenIDProvider) {
				p.Tags = resourceTags.with(p.Tags, in.Tags)
			}),
		providerUpdate("UntagOpenIDConnectProvider", func(in *wire.UntagOpenIDConnectProviderRequest) string { return in.OpenIDConnectProviderArn },
			service.Op[wire.UntagOpenIDConnectProviderRequest, service.None]{
				Conditions: func(in *wire.UntagOpenIDConnectProviderRequest, key string) []string {
					return untagCondition(in.TagKeys, key)
				},
				Params: func(in *wire.UntagOpenIDConnectProviderRequest, p *audit.Params) { p.Strings("tagKeys", in.TagKeys) },
			},
			func(in *wire.UntagOpenIDConnectProviderRequest, p *fsm.OpenIDProvider) {
				p.Tags = resourceTags.without(p.Tags, in.TagKeys)
			}),
	}
}

// providerParam is CloudTrail's name for the ARN in requests and responses.
const providerParam = "openIDConnectProviderArn"

// providerOp completes the descriptor of an operation on one provider, which need not exist. o
// records the parameters other than the ARN.
func providerOp[In, Out any](name string, arn func(*In) string, o service.Op[In, Out]) *service.Operation {
	return opByARN(name, providerParam, arn, o, func(r *service.Request, arn string) ([]fsm.Tag, error) {
		p, err := openIDProvider(r, arn)
		if err != nil {
			return nil, err
		}
		return p.Tags, nil
	})
}

// opByARN is providerOp for any kind of provider. param is CloudTrail's name of the ARN.
func opByARN[In, Out any](
	name, param string, arn func(*In) string, o service.Op[In, Out], tagsOf func(*service.Request, string) ([]fsm.Tag, error),
) *service.Operation {
	others := o.Params
	o.Params = func(in *In, p *audit.Params) {
		p.String(param, arn(in))
		if others != nil {
			others(in, p)
		}
	}
	o.On = func(r *service.Request, in *In) service.Resource {
		tags, err := tagsOf(r, arn(in))
		if err != nil {
			return service.Resource{ARN: arn(in), Missing: true}
		}
		return service.Resource{ARN: arn(in), Tags: tags}
	}
	return iamOp(name, o)
}

// providerUpdate is providerOp for a call that changes the provider. change must replace the
// provider's slices instead of modifying them.
func providerUpdate[In any](name string, arn func(*In) string, o service.Op[In, service.None], change func(*In, *fsm.OpenIDProvider)) *service.Operation {
	o.Write = func(_ context.Context, r *service.Request, in *In) (fsm.Args, *service.None, error) {
		p, err := openIDProvider(r, arn(in))
		if err != nil {
			return nil, nil, err
		}
		next := *p
		next.ModIndex = 0
		change(in, &next)
		return fsm.SetOpenIDProvider{Provider: next}, nil, nil
	}
	return providerOp(name, arn, o)
}

// providerName returns what follows the kind in the ARN of a provider of the caller's account, which need not
// exist. Errors: InvalidInput, AccessDenied.
func providerName(r *service.Request, kind, arn string) (string, error) {
	parsed, ok := awstypes.ParseARN(arn)
	name, isProvider := strings.CutPrefix(parsed.Resource, kind)
	switch {
	case !ok || !isProvider || name == "" || parsed.Partition != awstypes.Partition || parsed.Service != "iam" || parsed.Region != "":
		return "", invalidInput("ARN " + arn + " is not valid.")
	case parsed.Account != r.Principal.Account:
		return "", foreignResourceError(r, arn)
	}
	return name, nil
}

// openIDProvider returns a provider of the caller's account. Errors: InvalidInput, NoSuchEntity,
// AccessDenied.
func openIDProvider(r *service.Request, arn string) (*fsm.OpenIDProvider, error) {
	issuer, err := providerName(r, openIDKind, arn)
	if err != nil {
		return nil, err
	}
	p, ok := r.View.OpenIDProvider(r.Principal.Account, issuer)
	if !ok {
		return nil, noSuch("OpenIDConnect Provider not found for arn " + arn)
	}
	return p, nil
}

// checkNewProvider refuses URLs that cannot be an issuer's (OpenID Connect Core 1.0, section 2,
// "iss"), and those that the ARN would show in another spelling.
func checkNewProvider(in *wire.CreateOpenIDConnectProviderRequest) error {
	const refusal = "Invalid Open ID Connect Provider URL"
	if strings.HasPrefix(in.Url, httpsScheme) && strings.ContainsAny(in.Url, "?#") {
		return invalidInput(refusal)
	}
	u, err := url.Parse(in.Url)
	if err != nil || !strings.HasPrefix(in.Url, httpsScheme) || u.Hostname() == "" || u.User != nil || u.String() != in.Url {
		return invalid(refusal)
	}
	return cmp.Or(resourceTags.check(in.Tags), checkNoIdentityCenter(in.ContextProvider, in.IdentityCenterInstanceArn))
}

func checkNoIdentityCenter(provider *wire.ContextProvider, instance *string) error {
	if provider != nil || instance != nil {
		return invalidInput("Trusted identity propagation and IAM Identity Center are not supported.")
	}
	return nil
}

func checkThumbprintUpdate(in *wire.UpdateOpenIDConnectProviderThumbprintRequest) error {
	if len(in.ThumbprintList) == 0 {
		return invalidInput("Thumbprint list must contain at least one entry.")
	}
	return nil
}

// newProvider returns the provider in the form in which AWS stores it.
func newProvider(r *service.Request, in *wire.CreateOpenIDConnectProviderRequest) *fsm.OpenIDProvider {
	return &fsm.OpenIDProvider{
		Account: r.Principal.Account, URL: withoutDefaultPort(strings.TrimPrefix(in.Url, httpsScheme)), Created: r.Now,
		ClientIDs: withoutRepeats(in.ClientIDList), Thumbprints: lowercase(in.ThumbprintList), Tags: resourceTags.with(nil, in.Tags),
	}
}

// withoutDefaultPort removes ":443" from the host of a URL that has no scheme.
func withoutDefaultPort(address string) string {
	host, _, _ := strings.Cut(address, "/")
	return strings.TrimSuffix(host, ":443") + address[len(host):]
}

// withoutRepeats keeps the first of equal values.
func withoutRepeats(values []string) (out []string) {
	seen := map[string]bool{}
	for _, v := range values {
		if !seen[v] {
			out = append(out, v)
			seen[v] = true
		}
	}
	return out
}

func lowercase(values []string) (out []string) {
	for _, v := range values {
		out = append(out, strings.ToLower(v))
	}
	return out
}

// checkCaseConflict rejects a provider whose URL differs from another's only in case, because the
// two would share all condition keys.
func checkCaseConflict(r *service.Request, p *fsm.OpenIDProvider) error {
	for _, other := range r.View.OpenIDProviders(p.Account) {
		if other.URL != p.URL && strings.EqualFold(other.URL, p.URL) {
			return &awstypes.Error{Code: awstypes.CodeEntityAlreadyExists, Message: "Provider with url " + httpsScheme + other.URL + " already exists."}
		}
	}
	return nil
}

// createOpenIDProvider responds only with values from the request, so that a retry gets the same
// response. It does not contact the provider, although AWS would fetch its certificate if
// ThumbprintList is missing.
func createOpenIDProvider(
	_ context.Context, r *service.Request, in *wire.CreateOpenIDConnectProviderRequest,
) (fsm.Args, *wire.CreateOpenIDConnectProviderResponse, error) {
	p := newProvider(r, in)
	if err := checkCaseConflict(r, p); err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String(providerParam, p.ARN())
	return fsm.CreateOpenIDProvider{Provider: *p}, &wire.CreateOpenIDConnectProviderResponse{
		OpenIDConnectProviderArn: new(p.ARN()), Tags: tagsByKey(p.Tags),
	}, nil
}

func deleteOpenIDProvider(_ context.Context, r *service.Request, in *wire.DeleteOpenIDConnectProviderRequest) (fsm.Args, *service.None, error) {
	issuer, err := providerName(r, openIDKind, in.OpenIDConnectProviderArn)
	return fsm.DeleteOpenIDProvider{Account: r.Principal.Account, URL: issuer}, nil, err
}

func getOpenIDProvider(_ context.Context, r *service.Request, in *wire.GetOpenIDConnectProviderRequest) (*wire.GetOpenIDConnectProviderResponse, error) {
	p, err := openIDProvider(r, in.OpenIDConnectProviderArn)
	if err != nil {
		return nil, err
	}
	return &wire.GetOpenIDConnectProviderResponse{
		Url: &p.URL, ClientIDList: p.ClientIDs, ThumbprintList: p.Thumbprints, CreateDate: at(p.Created), Tags: tagsByKey(p.Tags),
	}, nil
}

func listOpenIDProviders(_ context.Context, r *service.Request, _ *wire.ListOpenIDConnectProvidersRequest) (*wire.ListOpenIDConnectProvidersResponse, error) {
	out := new(wire.ListOpenIDConnectProvidersResponse)
	for _, p := range r.View.OpenIDProviders(r.Principal.Account) {
		out.OpenIDConnectProviderList = append(out.OpenIDConnectProviderList, wire.OpenIDConnectProviderListEntry{Arn: new(p.ARN())})
	}
	return out, nil
}

func listOpenIDProviderTags(
	_ context.Context, r *service.Request, in *wire.ListOpenIDConnectProviderTagsRequest,
) (*wire.ListOpenIDConnectProviderTagsResponse, error) {
	p, err := openIDProvider(r, in.OpenIDConnectProviderArn)
	if err != nil {
		return nil, err
	}
	page, err := tagPage(pager{list: "ListOpenIDConnectProviderTags " + p.ARN(), marker: in.Marker, maxItems: in.MaxItems}, p.Tags)
	if err != nil {
		return nil, err
	}
	return &wire.ListOpenIDConnectProviderTagsResponse{Tags: page.items, IsTruncated: page.truncated, Marker: page.marker}, nil
}

// tagsByKey is shownTags for responses in which AWS sorts the tags.
func tagsByKey(tags []fsm.Tag) []wire.Tag {
	return shownTags(slices.SortedFunc(slices.Values(tags), func(a, b fsm.Tag) int { return cmp.Compare(a.Key, b.Key) }))
}
