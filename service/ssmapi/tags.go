package ssmapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

// maxTags limits the tags of a parameter (AWS SSM: AddTagsToResource).
const maxTags = 50

var (
	errResourceID   = refusal("InvalidResourceId", "The resource ID isn't valid. Verify that you entered the correct ID and try again.")
	errResourceType = refusal("InvalidResourceType", "The resource type isn't valid. Only the type Parameter is supported.")
	errTooManyTags  = refusal("TooManyTagsError", "A parameter can have a maximum of 50 tags. Remove one or more tags and try again.")
)

func checkTagged(resourceType, id string) error {
	switch {
	case resourceType != "Parameter":
		return errResourceType
	case splitName(id).checkWhole() != nil || len(id) > maxARN:
		return errResourceID
	}
	return nil
}

func checkTags(tags []wire.Tag) error {
	if len(tags) > maxTags {
		return errTooManyTags
	}
	if slices.ContainsFunc(tags, func(t wire.Tag) bool { return hasPrefixFold(t.Key, "aws:") }) {
		return invalid(`Tag keys can't begin with "aws:", which is reserved.`)
	}
	return nil
}

func checkAddTags(in *wire.AddTagsToResourceRequest) error {
	return cmp.Or(checkTagged(in.ResourceType, in.ResourceId), checkTags(in.Tags))
}

// mergeTags returns the existing tags with the added ones. The last value of a key wins.
func mergeTags(existing []fsm.Tag, added []wire.Tag) []fsm.Tag {
	tags := slices.Clone(existing)
	for _, tag := range added {
		if i := slices.IndexFunc(tags, func(t fsm.Tag) bool { return t.Key == tag.Key }); i >= 0 {
			tags[i].Value = tag.Value
		} else {
			tags = append(tags, fsm.Tag{Key: tag.Key, Value: tag.Value})
		}
	}
	return tags
}

func addTags(_ context.Context, r *service.Request, in *wire.AddTagsToResourceRequest) (fsm.Args, *wire.AddTagsToResourceResult, error) {
	p := parameterOf(r)
	tags := mergeTags(p.Tags, in.Tags)
	if len(tags) > maxTags {
		return nil, nil, errTooManyTags
	}
	return fsm.SetParameterTags{ParameterID: p.ParameterID, Tags: tags}, new(wire.AddTagsToResourceResult), nil
}

func removeTags(_ context.Context, r *service.Request, in *wire.RemoveTagsFromResourceRequest) (fsm.Args, *wire.RemoveTagsFromResourceResult, error) {
	p := parameterOf(r)
	tags := slices.DeleteFunc(slices.Clone(p.Tags), func(t fsm.Tag) bool { return slices.Contains(in.TagKeys, t.Key) })
	return fsm.SetParameterTags{ParameterID: p.ParameterID, Tags: tags}, new(wire.RemoveTagsFromResourceResult), nil
}

func listTags(_ context.Context, r *service.Request, _ *wire.ListTagsForResourceRequest) (*wire.ListTagsForResourceResult, error) {
	out := &wire.ListTagsForResourceResult{TagList: []wire.Tag{}}
	for _, tag := range parameterOf(r).Tags {
		out.TagList = append(out.TagList, wire.Tag{Key: tag.Key, Value: tag.Value})
	}
	return out, nil
}
