package kmipapi

import (
	"bytes"
	"context"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// maxRequestedNames limits the names in Get Attributes.
const maxRequestedNames = 256

func getAttributes(_ context.Context, r *service.Request, in *request[payloads.GetAttributesRequestPayload]) (*response, error) {
	o, names := objectOf(r), in.payload.AttributeName
	if len(names) > maxRequestedNames {
		return nil, invalidMessage("The request names too many attributes.")
	}
	all := o.attributes(in.version)
	out := &payloads.GetAttributesResponsePayload{UniqueIdentifier: o.ID}
	if len(names) == 0 {
		out.Attribute = o.unasked(all, in.version)
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return nil, invalidMessage("The request names the attribute " + quoted(name) + " twice.")
		}
		for _, a := range all {
			if a.AttributeName == name {
				out.Attribute = append(out.Attribute, a)
			}
		}
	}
	return respond(in.version, out), nil
}

// unasked returns the attributes for a request that names none. In KMIP 1.2, PyKMIP's default, it omits an
// Original Creation Date that only repeats the Initial Date, because PyKMIP cannot decode that attribute.
func (o *object) unasked(all []kmip.Attribute, v version) []kmip.Attribute {
	if v != 2 || o.stored(kmip.AttributeNameOriginalCreationDate) != nil {
		return all
	}
	return slices.DeleteFunc(all, named(kmip.AttributeNameOriginalCreationDate))
}

func getAttributeList(_ context.Context, r *service.Request, in *request[payloads.GetAttributeListRequestPayload]) (*response, error) {
	out := &payloads.GetAttributeListResponsePayload{UniqueIdentifier: in.id}
	for _, a := range objectOf(r).attributes(in.version) {
		if !slices.Contains(out.AttributeName, a.AttributeName) {
			out.AttributeName = append(out.AttributeName, a.AttributeName)
		}
	}
	return respond(in.version, out), nil
}

// objectToChange returns the call's object if the client can make a change to one of its attributes.
func objectToChange(r *service.Request, name kmip.AttributeName, needed access) (*object, rule, error) {
	o, err := liveObjectOf(r)
	if err != nil {
		return nil, rule{}, err
	}
	attribute, err := checkAccess(name, needed)
	if err != nil {
		return nil, rule{}, err
	}
	return o, attribute, o.checkChangeable(name)
}

func addAttribute(_ context.Context, r *service.Request, in *request[payloads.AddAttributeRequestPayload]) (fsm.Args, *response, error) {
	name := in.payload.Attribute.AttributeName
	o, attribute, err := objectToChange(r, name, modifiable)
	if err != nil {
		return nil, nil, err
	}
	if !attribute.multiple && o.stored(name) != nil {
		return nil, nil, illegal("The object already has the attribute " + quoted(name) + ".")
	}
	added, err := o.set(name, o.nextIndex(name), in.payload.Attribute.AttributeValue)
	if err != nil {
		return nil, nil, err
	}
	return o.saved(), respondWithAttribute(in.version, o.ID, decodeAttribute(added)), nil
}

// addedByModify are the attributes that Modify Attribute also sets if they are not stored: those that
// have a default, and Name, with which Synology DSM names its objects.
var addedByModify = []kmip.AttributeName{kmip.AttributeNameSensitive, kmip.AttributeNameExtractable, kmip.AttributeNameName}

func modifyAttribute(_ context.Context, r *service.Request, in *request[payloads.ModifyAttributeRequestPayload]) (fsm.Args, *response, error) {
	name, index := in.payload.Attribute.AttributeName, indexOrZero(in.payload.Attribute.AttributeIndex)
	o, _, err := objectToChange(r, name, modifiable)
	switch {
	case err != nil:
		return nil, nil, err
	case o.position(name, index) >= 0:
	case o.stored(name) != nil || index != 0:
		return nil, nil, noInstance(name)
	case !slices.Contains(addedByModify, name):
		return nil, nil, invalidField("The object has no attribute " + quoted(name) + ". Add it first.")
	}
	modified, err := o.set(name, index, in.payload.Attribute.AttributeValue)
	if err != nil {
		return nil, nil, err
	}
	return o.saved(), respondWithAttribute(in.version, o.ID, decodeAttribute(modified)), nil
}

func deleteAttribute(_ context.Context, r *service.Request, in *request[payloads.DeleteAttributeRequestPayload]) (fsm.Args, *response, error) {
	name, index := in.payload.AttributeName, indexOrZero(in.payload.AttributeIndex)
	o, _, err := objectToChange(r, name, deletable)
	if err != nil {
		return nil, nil, err
	}
	i := o.position(name, index)
	if i < 0 {
		return nil, nil, noInstance(name)
	}
	out := respondWithAttribute(in.version, o.ID, decodeAttribute(o.Metadata.Attributes[i]))
	o.remove(name, index)
	return o.saved(), out, nil
}

func indexOrZero(index *int32) int32 {
	if index == nil {
		return 0
	}
	return *index
}

func noInstance(name kmip.AttributeName) error {
	return failure(kmip.ResultReasonItemNotFound, "The object has no attribute "+quoted(name)+" with this index.")
}

// respondWithAttribute returns the response of all three operations that change an attribute.
func respondWithAttribute(v version, id string, a kmip.Attribute) *response {
	return respond(v, &payloads.AddAttributeResponsePayload{UniqueIdentifier: id, Attribute: a})
}

// repeatAddAttribute takes the index from the latest instance that has the requested value.
func repeatAddAttribute(r *service.Request, once *fsm.IdempotencyRecord) (*response, error) {
	var in request[payloads.AddAttributeRequestPayload]
	if err := in.Decode(r.Body); err != nil {
		return nil, err
	}
	a := in.payload.Attribute
	if o, ok := r.View.KMIPObject(callerGroup(r), in.id); ok {
		value := encode(kmip.TagAttributeValue, a.AttributeValue)
		for _, stored := range o.Metadata.Attributes {
			if stored.Name == string(a.AttributeName) && bytes.Equal(stored.Value, value) {
				a = decodeAttribute(stored)
			}
		}
	}
	return respondWithAttribute(in.version, once.IDs[0], a), nil
}

func repeatModifyAttribute(r *service.Request, once *fsm.IdempotencyRecord) (*response, error) {
	var in request[payloads.ModifyAttributeRequestPayload]
	if err := in.Decode(r.Body); err != nil {
		return nil, err
	}
	return respondWithAttribute(in.version, once.IDs[0], in.payload.Attribute), nil
}

// repeatDeleteAttribute fails, because the response must have the deleted value.
func repeatDeleteAttribute(*service.Request, *fsm.IdempotencyRecord) (*response, error) {
	return nil, failure(kmip.ResultReasonGeneralFailure, "The attribute was deleted, but the response was lost between nodes.")
}
