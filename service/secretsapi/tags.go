package secretsapi

import (
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var errTooManyTags = invalidParameter("A secret can't have more than 50 tags.")

var tagResourceOp = onSecret("TagResource", tagQuota,
	func(in *wire.TagResourceRequest) string { return in.SecretId },
	service.Op[wire.TagResourceRequest, service.None]{
		Conditions: func(in *wire.TagResourceRequest, key string) []string { return tagConditions(in.Tags, key) },
		Check:      func(in *wire.TagResourceRequest) error { return checkTags(in.Tags) },
		Params:     func(in *wire.TagResourceRequest, p *audit.Params) { tagParams(in.Tags, p) },
		Write: func(_ context.Context, r *service.Request, in *wire.TagResourceRequest) (fsm.Args, *service.None, error) {
			conditions := func(key string) []string { return tagConditions(in.Tags, key) }
			return changeTags(r, conditions, func(s *fsm.Secret) { addTags(s, in.Tags) })
		},
	})

var untagResourceOp = onSecret("UntagResource", tagQuota,
	func(in *wire.UntagResourceRequest) string { return in.SecretId },
	service.Op[wire.UntagResourceRequest, service.None]{
		Conditions: untagConditions,
		Params:     func(in *wire.UntagResourceRequest, p *audit.Params) { p.Strings("tagKeys", in.TagKeys) },
		Write: func(_ context.Context, r *service.Request, in *wire.UntagResourceRequest) (fsm.Args, *service.None, error) {
			conditions := func(key string) []string { return untagConditions(in, key) }
			removed := func(tag fsm.Tag) bool { return slices.Contains(in.TagKeys, tag.Key) }
			return changeTags(r, conditions, func(s *fsm.Secret) { s.Tags = slices.DeleteFunc(slices.Clone(s.Tags), removed) })
		},
	})

// changeTags edits the secret's tags, unless the caller would no longer be allowed the same call
// afterward (AWS: TagResource, UntagResource).
func changeTags(r *service.Request, conditions func(string) []string, edit func(*fsm.Secret)) (fsm.Args, *service.None, error) {
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	edit(&c.Secret)
	switch {
	case len(c.Secret.Tags) > fsm.MaxSecretTags:
		return nil, nil, errTooManyTags
	case slices.Equal(c.Secret.Tags, c.old.Tags):
		c.Secret.Changed = c.old.Changed
	}
	_, err = r.Authorize(service.Permission{
		Action: action(r.Operation), Type: secrets, CrossAccount: true,
		Resource: resourceOf(&c.Secret, r.Resource.Shown), Conditions: conditions,
	})
	if isDenial(err) {
		err = &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "You can't change these tags because you would lose your permissions for the secret."}
	}
	return c.SetSecret, nil, err
}

func addTags(s *fsm.Secret, tags []wire.Tag) {
	s.Tags, s.Tagged = slices.Clone(s.Tags), s.Tagged || len(tags) > 0
	for _, t := range tags {
		tag := fsm.Tag{Key: value(t.Key), Value: value(t.Value)}
		if i := slices.IndexFunc(s.Tags, func(has fsm.Tag) bool { return has.Key == tag.Key }); i >= 0 {
			s.Tags[i] = tag
		} else {
			s.Tags = append(s.Tags, tag)
		}
	}
}

// checkTags applies AWS's rules for tags (AWS: "Tag naming limits and requirements").
func checkTags(tags []wire.Tag) error {
	if len(tags) > fsm.MaxSecretTags {
		return errTooManyTags
	}
	for i, t := range tags {
		key := value(t.Key)
		switch {
		case key == "":
			return invalidParameter("A tag must have a key.")
		case strings.HasPrefix(strings.ToLower(key), "aws:"):
			return invalidParameter("Tag keys that begin with aws: are reserved.")
		case strings.ContainsFunc(key+value(t.Value), invalidInTag):
			return invalidParameter("Tags can contain only letters, numbers, spaces and the characters _.:/=+-@")
		case slices.ContainsFunc(tags[:i], func(earlier wire.Tag) bool { return *earlier.Key == key }):
			return invalidParameter("The tag key " + key + " appears more than once.")
		}
	}
	return nil
}

func invalidInTag(c rune) bool {
	return !unicode.In(c, unicode.L, unicode.Z, unicode.N) && !strings.ContainsRune("_.:/=+-@", c)
}

func tagConditions(tags []wire.Tag, key string) []string {
	if len(tags) == 0 {
		return nil
	}
	return service.RequestTags(tags, key, func(t *wire.Tag) (string, string) { return value(t.Key), value(t.Value) })
}

func untagConditions(in *wire.UntagResourceRequest, key string) []string {
	if key != "aws:tagkeys" {
		return nil
	}
	return in.TagKeys
}

func tagParams(tags []wire.Tag, p *audit.Params) {
	if tags == nil {
		return
	}
	p.Objects("tags", len(tags), func(i int, p *audit.Params) {
		p.OptString("key", tags[i].Key)
		p.OptString("value", tags[i].Value)
	})
}

// wireTags returns nil for a secret that never had a tag, and an empty list if all were removed.
func wireTags(s *fsm.Secret) []wire.Tag {
	if !s.Tagged {
		return nil
	}
	tags := make([]wire.Tag, len(s.Tags))
	for i := range s.Tags {
		tags[i] = wire.Tag{Key: &s.Tags[i].Key, Value: &s.Tags[i].Value}
	}
	return tags
}
