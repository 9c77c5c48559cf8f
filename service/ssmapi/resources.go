package ssmapi

import (
	"strconv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

// The resource types. The operations on a parameter differ in how they report a missing one.
var (
	parameters       = &service.ResourceType{Service: wire.ServiceName, Find: findParameter, SharingPolicy: true, NotFound: errNotFound, KeyUse: keyUse}
	taggedParameters = &service.ResourceType{Service: wire.ServiceName, Find: findParameter, SharingPolicy: true, NotFound: errResourceID}
	sharedParameters = &service.ResourceType{Service: wire.ServiceName, Find: findParameter, SharingPolicy: true, NotFound: errNoResource}
	hierarchies      = &service.ResourceType{Service: wire.ServiceName, Find: findHierarchy, NotFound: errNotFound}
	serviceSettings  = &service.ResourceType{Service: wire.ServiceName, Find: findSetting, NotFound: errNoSetting}
)

// findParameter ignores the selector. A parameter of another Region counts as missing.
func findParameter(r *service.Request, text string) service.Resource {
	id := splitName(text).id(r)
	if id.Region == r.Region {
		if p, ok := r.View.Parameter(id); ok {
			return service.Resource{ARN: id.ARN(), Tags: p.Tags, Policy: p.Share.Hash, Record: p, ModIndex: p.ModIndex}
		}
	}
	return service.Resource{ARN: id.ARN(), Missing: true}
}

// findHierarchy returns the resource of GetParametersByPath: the path as it was written, which has
// neither the tags nor the policy of a parameter with the same name.
func findHierarchy(r *service.Request, text string) service.Resource {
	return service.Resource{ARN: splitName(text).id(r).ARN()}
}

// parameterOf returns the call's parameter, or nil if it is missing.
func parameterOf(r *service.Request) *fsm.Parameter {
	p, _ := r.Resource.Record.(*fsm.Parameter)
	return p
}

// authorizeAll returns the resources of a batch. The pipeline has authorized the first. One denied
// name fails the whole call.
func authorizeAll(r *service.Request, traits service.ResourceTraits, names []string) ([]service.Resource, error) {
	found := append(make([]service.Resource, 0, len(names)), r.Resource)
	for _, text := range names[1:] {
		res, err := r.Authorize(service.Permission{
			Action: actionPrefix + r.Operation, ResourceTraits: traits, Resource: traits.Type.LookUp(r, text),
		})
		if err != nil {
			return nil, err
		}
		found = append(found, res)
	}
	for _, res := range found[1:] {
		r.RecordResource(res)
	}
	return found, nil
}

func putConditions(in *wire.PutParameterRequest, key string) []string {
	switch key {
	case "ssm:overwrite":
		return boolCondition(isSet(in.Overwrite))
	case "ssm:policies":
		policies, _ := parsePolicies(valueOf(in.Policies))
		return boolCondition(len(policies) > 0)
	}
	return tagConditions(in.Tags, key)
}

func pathConditions(in *wire.GetParametersByPathRequest, key string) []string {
	if key != "ssm:recursive" {
		return nil
	}
	return boolCondition(isSet(in.Recursive))
}

func tagConditions(tags []wire.Tag, key string) []string {
	if len(tags) == 0 {
		return nil
	}
	return service.RequestTags(tags, key, func(t *wire.Tag) (string, string) { return t.Key, t.Value })
}

func untagConditions(in *wire.RemoveTagsFromResourceRequest, key string) []string {
	if key != "aws:tagkeys" {
		return nil
	}
	return in.TagKeys
}

func boolCondition(value bool) []string { return []string{strconv.FormatBool(value)} }

func isSet(flag *bool) bool { return flag != nil && *flag }

// valueOf returns an optional member, or its zero value.
func valueOf[T any](member *T) (value T) { return valueOr(member, value) }

func valueOr[T any](member *T, absent T) T {
	if member == nil {
		return absent
	}
	return *member
}

// optional returns a member of a response that is left out if it is empty.
func optional(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}
