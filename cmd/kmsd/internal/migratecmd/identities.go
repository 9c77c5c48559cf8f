package migratecmd

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// An identity is a user or role of the target.
type identity struct {
	principal
	// isAppOrPerson is set if kmsd app or kmsd user has created it, under its present name.
	isAppOrPerson bool
	// isPlaceholder is set if it exists only so that policies can name it.
	isPlaceholder bool
	team          string
}

// namesakes are the target's user and role of one name. IAM ignores a name's letter case.
type namesakes []identity

// find returns the identity that a copied policy names for a principal of the source: the same one, or else an
// application or person. A placeholder yields to an application.
func (n namesakes) find(p principal) (identity, bool) {
	var managed []principal
	for _, other := range n {
		if other.isAppOrPerson {
			managed = append(managed, other.principal)
		}
	}
	successor, hasSuccessor := p.successor(managed)
	for _, other := range n {
		isRoleOfSession := p.isSession() && other.kind == kindRole && other.name == p.name
		yields := other.isPlaceholder && hasSuccessor
		if isRoleOfSession || (other.arn == p.arn && !yields) {
			return other, true
		}
	}
	if !hasSuccessor {
		return identity{}, false
	}
	return n[slices.IndexFunc(n, func(other identity) bool { return other.principal == successor })], true
}

// A directory looks up the target's users and roles, each name once.
type directory struct {
	target *store
	caller *once[kmsclient.Caller]

	mu      sync.Mutex
	lookups map[string]*once[namesakes]
}

func newDirectory(target *store) *directory {
	return &directory{target: target, caller: newOnce[kmsclient.Caller](), lookups: map[string]*once[namesakes]{}}
}

func (d *directory) lookUp(ctx context.Context, name string) (namesakes, error) {
	d.mu.Lock()
	if d.lookups[name] == nil {
		d.lookups[name] = newOnce[namesakes]()
	}
	lookup := d.lookups[name]
	d.mu.Unlock()
	return lookup.do(func() (namesakes, error) { return d.read(ctx, name) })
}

// lookUpCaller returns who the target takes this command for. That needs no permission.
func (d *directory) lookUpCaller(ctx context.Context) (kmsclient.Caller, error) {
	return d.caller.do(func() (caller kmsclient.Caller, err error) {
		err = d.call(ctx, "sts:GetCallerIdentity", nil, &caller)
		return caller, err
	})
}

func (d *directory) read(ctx context.Context, name string) (found namesakes, err error) {
	for _, kind := range []string{"User", "Role"} {
		var out struct {
			Entity iamEntity `xml:",any"`
		}
		err := d.call(ctx, "iam:Get"+kind, input{kind + "Name": name}, &out)
		if kmsclient.Code(err) == "NoSuchEntity" {
			continue
		}
		if err != nil {
			return nil, err
		}
		found = append(found, out.Entity.identity())
	}
	return found, nil
}

// call does not retry at AWS, where the target may have no endpoint for IAM or STS.
func (d *directory) call(ctx context.Context, action string, in input, out any) error {
	if d.target.client.Target().IsAWS() {
		return d.target.send(ctx, action, in, out)
	}
	return d.target.call(ctx, action, in, out)
}

// An iamEntity is a user or role, as IAM returns it.
type iamEntity struct {
	Arn, AssumeRolePolicyDocument string
	Tags                          []tag `xml:"Tags>member"`
}

func (e iamEntity) identity() (i identity) {
	i.principal, _ = parsePrincipal(e.Arn)
	switch {
	case i.isApplication():
		i.isAppOrPerson = strings.EqualFold(tagValue(e.Tags, ownership.ApplicationTag), i.name)
	case i.isPerson():
		i.isAppOrPerson = strings.EqualFold(tagValue(e.Tags, ownership.PersonTag), i.name)
	}
	i.team = ownership.TeamOf(e.Tags, func(t tag) (string, string) { return t.Key, t.Value }).Team
	i.isPlaceholder = tagValue(e.Tags, ownership.PlaceholderTag) != ""
	text, _ := url.PathUnescape(e.AssumeRolePolicyDocument)
	if trust, err := parsePolicy(text); err == nil { // a role's trust policy is more certain than its tag
		i.isPlaceholder = !slices.ContainsFunc(trust.statements, statement.allows)
	}
	return i
}
