package seed

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/apis"
)

const (
	// inlinePolicyName names the policy of a user or role.
	inlinePolicyName = "seed"
	// accountTrust is the default trust policy, with a verb for the account.
	accountTrust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::%s:root"},"Action":"sts:AssumeRole"}]}`
	// AccessKeyIDRule describes ValidAccessKeyID in an error.
	AccessKeyIDRule = "must be up to 128 letters, digits, hyphens, underscores and periods"
)

var accessKeyID = lazyre.New(`^[A-Za-z0-9_.-]{1,128}$`)

// ValidAccessKeyID reports whether a development cluster accepts an access key ID. The rule is wider than
// AWS's, because test suites use dummies such as "test".
func ValidAccessKeyID(id string) bool { return accessKeyID.MatchString(id) }

// An identity is the entry of a user or role.
type identity struct {
	*fields
	kind          fsm.IdentityKind
	noun          string // User or Role, as in the names of IAM's operations
	account, name string
}

func (r *reader) user(n *node) error {
	f := fieldsOf(n, "a user", "name", "policy", "managed-policies", "access-key-id", "secret-access-key", "tags")
	user := &identity{f, fsm.KindUser, "User", r.account, f.required("name")}
	r.addIdentity(user, userStage, object{})
	if f.has("access-key-id") || f.has("secret-access-key") {
		r.addAccessKey(user)
	}
	return f.err
}

func (r *reader) role(n *node) error {
	f := fieldsOf(n, "a role", "name", "policy", "managed-policies", "trust", "description", "tags")
	role := &identity{f, fsm.KindRole, "Role", r.account, f.required("name")}
	trust := cmp.Or(f.policy("trust"), fmt.Sprintf(accountTrust, r.account))
	r.addIdentity(role, roleStage, object{"AssumeRolePolicyDocument": trust, "Description": f.text("description")})
	return f.err
}

func (r *reader) addIdentity(i *identity, stage int, in object) {
	r.define(i.fields, name{strings.ToLower(i.noun), "", strings.ToLower(i.name)})
	for n, tag := range i.tags("Key", "Value") {
		for member, text := range tag {
			in[fmt.Sprintf("Tags.member.%d.%s", n+1, member)] = text
		}
	}
	r.addIAM(i, stage, "Create"+i.noun, in)
	if i.has("policy") {
		in := object{"PolicyName": inlinePolicyName, "PolicyDocument": i.policy("policy")}
		r.addIAM(i, roleStage, "Put"+i.noun+"Policy", in).exists = i.hasPolicy
	}
	for _, item := range i.list("managed-policies") {
		const prefix = "arn:aws:iam::aws:policy/"
		arn := prefix + strings.TrimPrefix(i.textOf(item, "a managed policy"), prefix)
		r.addIAM(i, roleStage, "Attach"+i.noun+"Policy", object{"PolicyArn": arn})
	}
}

func (i *identity) hasPolicy(view *fsm.View) bool {
	stored, ok := view.IdentityNamed(i.account, i.kind, i.name)
	return ok && slices.ContainsFunc(stored.Inline, func(p fsm.InlinePolicy) bool { return p.Name == inlinePolicyName })
}

func (r *reader) addAccessKey(user *identity) {
	id, secret := user.required("access-key-id"), user.required("secret-access-key")
	if !ValidAccessKeyID(id) {
		user.failAt("access-key-id", "access-key-id %s", AccessKeyIDRule)
	}
	r.define(user.fields, name{"access key", "", id})
	c := r.addIAM(user, valueStage, "CreateAccessKey", object{})
	c.preset = service.Preset{ID: id, Secret: []byte(secret)}
	c.exists = func(view *fsm.View) bool { return found(view.AccessKey(id)) }
	c.prepare = func(view *fsm.View) error {
		key, taken := view.AccessKey(id)
		if owner, ok := view.IdentityNamed(user.account, user.kind, user.name); taken && (!ok || owner.ID != key.UniqueID) {
			return errors.New("this access key belongs to another user or to the root user: choose another access-key-id")
		}
		return nil
	}
}

// addIAM adds a call on a user or role.
func (r *reader) addIAM(i *identity, stage int, operation string, in object) *call {
	in[i.noun+"Name"] = i.name
	c := &call{api: apis.IAM, region: r.region, operation: operation}
	r.add(i.fields, stage, c, in)
	return c
}
