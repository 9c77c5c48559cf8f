package kmipapi

import (
	"context"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// pageSize limits the objects on a page of the admin API.
const pageSize = 500

func adminOperations() []*service.Operation {
	return []*service.Operation{
		service.Op[admin.CreateKMIPObjectRequest, admin.CreateKMIPObjectResponse]{
			Identity: "kmip:Create", Quota: quotaCreate, Via: serviceName, Makes: true, Since: fsm.VersionKMIP,
			ResourceTraits: objectTraits, On: onClientsNewObject, Check: checkAdminCreate,
			Params: func(in *admin.CreateKMIPObjectRequest, p *audit.Params) {
				p.String("client", in.Client)
				p.String("name", shortened(in.Name))
				audit.OptInt(p, "bits", in.Bits)
			},
			Write: adminCreate, Repeat: repeatAdminCreate,
		}.Serve(admin.CreateKMIPObject),
		service.Op[admin.ListKMIPObjectsRequest, admin.ListKMIPObjectsResponse]{
			Identity: "kmsd:ListKMIPObjects", Quota: quotaLocate, Since: fsm.VersionKMIP,
			Params: func(in *admin.ListKMIPObjectsRequest, p *audit.Params) {
				p.OptString("group", in.Group)
				p.OptString("name", in.Name)
			},
			Read: adminList,
		}.Serve(admin.ListKMIPObjects),
		moveOperation(),
	}
}

func validationError(message string) error {
	return &awstypes.Error{Code: awstypes.CodeValidation, Message: message}
}

func checkAdminCreate(in *admin.CreateKMIPObjectRequest) error {
	switch {
	case in.Bits != nil && *in.Bits%64 != 0:
		return validationError("An AES key has 128, 192 or 256 bits.")
	case !validText(in.Name):
		return validationError("The name must be at most 1,024 bytes of UTF-8.")
	}
	return nil
}

// onClientsNewObject assumes the default group for a client that does not exist.
func onClientsNewObject(r *service.Request, in *admin.CreateKMIPObjectRequest) service.Resource {
	group := fsm.KMIPGroup{Account: r.Principal.Account, Region: r.Region, Name: in.Client}
	client, ok := r.View.KMIPClient(r.Principal.Account, in.Client)
	if ok {
		group = groupOf(client)
	}
	return r.LocatedIn(group.Region, service.Resource{ARN: group.ObjectARN(newID(r, 0)), Missing: true})
}

func adminCreate(ctx context.Context, r *service.Request, in *admin.CreateKMIPObjectRequest) (fsm.Args, *admin.CreateKMIPObjectResponse, error) {
	client, ok := r.View.KMIPClient(r.Principal.Account, in.Client)
	if !ok {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The KMIP client " + in.Client + " does not exist."}
	}
	length := 256
	if in.Bits != nil {
		length = *in.Bits
	}
	command, err := createSymmetric(ctx, r, client, []kmip.Attribute{
		{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
		{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(length)},
		{AttributeName: kmip.AttributeNameCryptographicUsageMask, AttributeValue: kmip.CryptographicUsageEncrypt | kmip.CryptographicUsageDecrypt},
		{AttributeName: kmip.AttributeNameName, AttributeValue: kmip.Name{NameValue: in.Name, NameType: kmip.NameTypeUninterpretedTextString}},
		{AttributeName: kmip.AttributeNameActivationDate, AttributeValue: time.UnixMilli(r.Now)},
	})
	return command, &admin.CreateKMIPObjectResponse{ID: newID(r, 0), ARN: r.Resource.ARN}, err
}

// repeatAdminCreate replaces the ID in the ARN, because an SDK's retry has another request ID.
func repeatAdminCreate(r *service.Request, once *fsm.IdempotencyRecord) (*admin.CreateKMIPObjectResponse, error) {
	id, arn := once.IDs[0], r.Resource.ARN
	return &admin.CreateKMIPObjectResponse{ID: id, ARN: arn[:max(0, len(arn)-len(id))] + id}, nil
}

func adminList(_ context.Context, r *service.Request, in *admin.ListKMIPObjectsRequest) (*admin.ListKMIPObjectsResponse, error) {
	selection := fsm.KMIPSelection{Group: orEmpty(in.Group), Name: orEmpty(in.Name)}
	listing := pagetoken.For("ListKMIPObjects", r.Principal.Account, selection)
	after, ok := listing.Position(in.Marker)
	switch {
	case !ok:
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidMarker, Message: "The marker is damaged, or belongs to another list."}
	case selection.Name != "" && selection.Group == "":
		return nil, validationError("A name can only be looked up in a group.")
	}
	out := &admin.ListKMIPObjectsResponse{Objects: []admin.KMIPObject{}}
	var budget service.PageLimit
	allowedIn := r.RegionFilter()
	for position, record := range r.View.KMIPObjects(r.Principal.Account, selection, after) {
		if allowed, err := allowedIn(record.Group.Region); err != nil {
			return nil, err
		} else if !allowed {
			continue
		}
		listed := objectAt(r, record).listed()
		if len(out.Objects) == pageSize || !budget.Take(listed) {
			out.NextMarker = *listing.Token(after)
			break
		}
		out.Objects, after = append(out.Objects, listed), position
	}
	return out, nil
}

func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

func (o *object) listed() admin.KMIPObject {
	out := admin.KMIPObject{
		ID: o.ID, ARN: o.ARN(), Region: o.Group.Region, Group: o.Group.Name, Names: []string{},
		Type: ttlv.EnumStr(kmip.ObjectType(o.Type)), Bits: int(o.Length), Key: o.Key.KeyARN,
		Created: time.UnixMilli(o.Created).UTC(), Changed: time.UnixMilli(o.Metadata.Changed).UTC(),
	}
	if o.Algorithm != 0 {
		out.Algorithm = ttlv.EnumStr(kmip.CryptographicAlgorithm(o.Algorithm))
	}
	if o.hasLifecycle() {
		out.State = ttlv.EnumStr(o.state())
	}
	for _, a := range o.Metadata.Attributes {
		if a.Lookup != "" {
			out.Names = append(out.Names, a.Lookup)
		}
	}
	return out
}
