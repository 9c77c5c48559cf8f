package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// The kinds of identity, as IAM's actions spell them.
const (
	user  = "User"
	role  = "Role"
	group = "Group"
)

// An entity is a user, role, group or managed policy, as IAM returns it.
type entity struct {
	UserName, RoleName, GroupName string
	UserId, RoleId, Path, Arn     string
	CreateDate                    time.Time
	RoleLastUsed                  time.Time   `xml:"RoleLastUsed>LastUsedDate"`
	Tags                          []storedTag `xml:"Tags>member"`
	AssumeRolePolicyDocument      string
	Boundary                      string `xml:"PermissionsBoundary>PermissionsBoundaryArn"`
}

type storedTag struct{ Key, Value string }

func (e *entity) tag(key string) string {
	for _, t := range e.Tags {
		if t.Key == key {
			return t.Value
		}
	}
	return ""
}

func tag(key, value string) input { return input{"Key": key, "Value": value} }

// An identity is the IAM user or role of an application, person or team, or a team's IAM group. Its entity is what IAM
// last returned, and its session is the command's connection.
type identity struct {
	session *session
	entity
	kind    string
	deleted bool
	// lockRefused is set if the command continues without the lock, so that other commands may be changing the identity.
	lockRefused bool
	// acceptsAnyBranch is set by --any-branch, which makes the warning of that needless.
	acceptsAnyBranch bool
	// deletedKeys has the access keys that endAllKeys has deleted.
	deletedKeys []string
	// lostRights has the additions that deleteUser has taken away.
	lostRights []string
	// group is a team's IAM group, and members are its users. loadGroup sets both.
	group   *identity
	members []entity
}

func (a *identity) iamName() string { return cmp.Or(a.UserName, a.RoleName, a.GroupName) }

// name returns the name that the commands take.
func (a *identity) name() string { return strings.TrimPrefix(a.iamName(), a.session.prefix) }

// command begins a suggested command about the identity, such as kmsd app show NAME.
func (a *identity) command(verb string) safetext.Command { return a.session.commandFor(verb, a.name()) }

// holders returns the identities to which the policies are attached: a itself, and a team's group. a may be nil.
func (a *identity) holders() []*identity {
	switch {
	case a == nil:
		return nil
	case a.group == nil:
		return []*identity{a}
	}
	return []*identity{a, a.group}
}

// reload reads the user or role again, and fails if it no longer belongs to the family.
func (a *identity) reload(ctx context.Context) error {
	now, err := a.session.callForIdentity(ctx, "Get", a.kind, a.name(), input{})
	if err != nil {
		return err
	}
	if !a.session.manages(now.entity, a.name()) {
		return a.session.errNotManaged(now.Arn)
	}
	a.entity = now.entity
	return nil
}

func (a *identity) deletePrincipal(ctx context.Context) error {
	err := a.callWithName(ctx, "iam:Delete%s", input{}, nil)
	a.deleted = err == nil
	return err
}

// callWithName makes an IAM call about this identity, by adding its UserName, RoleName or GroupName to the input. A %s
// in the action stands for its kind.
func (a *identity) callWithName(ctx context.Context, action string, in input, out any) error {
	in[a.kind+"Name"] = a.iamName()
	return a.session.Call(ctx, strings.Replace(action, "%s", a.kind, 1), in, out)
}

// callForIdentity makes an IAM call such as GetUser or CreateRole, and returns the identity in the response.
func (s *session) callForIdentity(ctx context.Context, verb, kind, name string, in input) (*identity, error) {
	var out struct {
		Entity entity `xml:",any"`
	}
	in[kind+"Name"] = s.prefix + name
	if err := s.Call(ctx, "iam:"+verb+kind, in, &out); err != nil {
		return nil, err
	}
	return &identity{session: s, entity: out.Entity, kind: kind}, nil
}

// find returns the application, person or team with a name, or nil if the name is free. It fails if a user or role
// outside the family has the name.
func (s *session) find(ctx context.Context, name string) (*identity, error) {
	if err := s.checkName(name); err != nil {
		return nil, err
	}
	var taken error
	for _, kind := range s.kinds {
		switch a, err := s.callForIdentity(ctx, "Get", kind, name, input{}); {
		case missing(err):
		case err != nil:
			return nil, err
		case s.manages(a.entity, name):
			return a, nil
		case s.family == people && a.Path == people.path && a.tag(people.tagKey) != "":
			taken = errRenamedUser(a.entity)
		case s.family == apps && isRenamedApplication(a.entity):
			taken = s.errRenamedApplication(a.entity)
		case a.tag(ownership.PlaceholderTag) != "":
			taken = s.errPlaceholder(a)
		case s.family == apps && people.manages(a.entity, name):
			taken = fmt.Errorf("%w\nThat is a person, whom kmsd user manages", a.session.errNotManaged(a.Arn))
		default:
			taken = a.session.errNotManaged(a.Arn)
		}
	}
	return nil, taken
}

// open connects, and returns an existing application, person or team.
func (f *family) open(ctx context.Context, std *cli.Streams, remote *target.KmsdOnly, name string) (*identity, error) {
	s, err := f.connect(ctx, std, remote)
	if err != nil {
		return nil, err
	}
	a, err := s.findExisting(ctx, name)
	if denied(err) && s.family == apps && !s.callerIsApplication() {
		err = fmt.Errorf("%w\nCheck the name. To let your team run it, an administrator can run: %s",
			err, apps.commandFor("update", name).Trusted("--team TEAM"))
	}
	return a, err
}

// findExisting returns the application, person or team with a name, and fails if there is none.
func (s *session) findExisting(ctx context.Context, name string) (*identity, error) {
	a, err := s.find(ctx, name)
	if a == nil && err == nil {
		err = fmt.Errorf("there is no %s %s: see %s list", s.noun, name, s.command)
	}
	return a, err
}

// trust returns the tokens that may assume an application's role. It returns nil for a user, and for a trust policy
// that was edited by other means.
func (a *identity) trust() *rights.Trust {
	return rights.TrustOf(unescape(a.AssumeRolePolicyDocument), a.session.account)
}

// unescape decodes a policy in a response of IAM. A malformed one becomes empty, which equals no policy.
func unescape(policy string) string {
	text, _ := url.PathUnescape(policy)
	return text
}

// inlinePolicy precedes the name of an inline policy among the additions, which are otherwise ARNs.
const inlinePolicy = "inline policy "

// additions lists the policies, groups and instance profiles of the identity, except for its own policy.
func (a *identity) additions(ctx context.Context) ([]string, error) {
	type lists struct {
		Inline   []string `xml:"PolicyNames>member"`
		Managed  []string `xml:"AttachedPolicies>member>PolicyArn"`
		Groups   []string `xml:"Groups>member>Arn"`
		Profiles []string `xml:"InstanceProfiles>member>Arn"`
	}
	found := []string{}
	memberships := map[string][]string{user: {"iam:ListGroupsForUser"}, role: {"iam:ListInstanceProfilesForRole"}}[a.kind]
	for _, action := range append([]string{"iam:List" + a.kind + "Policies", "iam:ListAttached" + a.kind + "Policies"}, memberships...) {
		for page, err := range kmsclient.Pages[lists](ctx, a.session.Client, action, input{a.kind + "Name": a.iamName()}) {
			if err != nil {
				return nil, err
			}
			for _, name := range page.Inline {
				found = append(found, inlinePolicy+name)
			}
			found = slices.Concat(found, page.Managed, page.Groups, page.Profiles)
		}
	}
	return slices.DeleteFunc(found, func(arn string) bool { return arn == a.session.policyARN(a.name()) }), nil
}
