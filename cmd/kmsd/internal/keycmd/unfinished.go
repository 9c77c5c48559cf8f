package keycmd

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// marker is a key's description until it has its alias. A repeated command finds the key by it.
func (c *newKey) marker() string { return awstypes.UnfinishedPrefix + c.alias() }

// findUnfinished returns the key that an interrupted command has left, or nil.
func (c *newKey) findUnfinished(ctx context.Context, client *kmsclient.Client, origin string) (*key, error) {
	in := admin.ListKeyInventoryRequest{
		UnfinishedFor: new(c.alias()), KeySpecs: []string{string(c.spec())}, KeyUsages: []string{string(c.usage())}, Origins: []string{origin},
		States: []string{"Enabled"}, MultiRegion: new(false),
	}
	if origin == "EXTERNAL" {
		in.States = []string{"PendingImport"}
	}
	all, err := keylist.List(ctx, client.Do, in, 0)
	if err != nil {
		return nil, unlessRefused(err)
	}
	for _, found := range all.Keys {
		if len(found.Aliases)+len(found.Denied) > 0 || !found.LastUsed.IsZero() {
			continue
		}
		switch plain, err := (&key{ARN: found.KeyARN, client: client}).hasDefaultAccess(ctx, c.tags()); {
		case err != nil:
			return nil, err
		case plain:
			return describe(ctx, client, found.KeyARN)
		}
	}
	return nil, nil
}

// hasDefaultAccess reports whether the key is known to have the default policy, no grants, and no tags
// other than those of a new key.
// A grant or a tag can allow changing the policy, and the reverse, so the policy is read twice.
func (k *key) hasDefaultAccess(ctx context.Context, newTags []tag) (bool, error) {
	var out struct {
		Policy string
		Grants []struct{}
		Tags   []tag
	}
	for _, operation := range []string{"GetKeyPolicy", "ListGrants", "ListResourceTags", "GetKeyPolicy"} {
		if err := k.call(ctx, operation, nil, &out); err != nil || !k.isDefault(out.Policy) {
			return false, unlessRefused(err)
		}
	}
	hasOtherTags := len(out.Tags) > 0 && !slices.Equal(out.Tags, newTags)
	return len(out.Grants) == 0 && !hasOtherTags, nil
}

func (k *key) isDefault(policy string) bool {
	arn, _ := awstypes.ParseARN(k.ARN)
	want := []any{input{
		"Sid": "Enable IAM User Permissions", "Effect": "Allow", "Principal": input{"AWS": awstypes.RootARN(arn.Account)}, "Action": "kms:*", "Resource": "*",
	}}
	var got input
	return json.Unmarshal([]byte(policy), &got) == nil && reflect.DeepEqual(got["Statement"], want)
}

func unlessRefused(err error) error {
	if kmsclient.Code(err) != "" {
		return nil
	}
	return err
}
