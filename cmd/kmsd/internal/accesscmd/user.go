package accesscmd

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// User is the group of commands.
type User struct {
	Create  userCreate  `cmd:"" effect:"changes" help:"Give a person access. It prints an invitation or their variables, which kmsd login can save." example:"kmsd user create bob --team shop --invite"`
	List    userList    `cmd:"" effect:"reads" help:"List the local users. A terminal and --json also get the age and last use of their access keys. People who use single sign-on are not stored." example:"kmsd user list"`
	Show    userShow    `cmd:"" effect:"reads" help:"Show a user's teams and access keys." example:"kmsd user show bob"`
	Update  userUpdate  `cmd:"" effect:"changes" help:"Change a user's teams or rights." example:"kmsd user update bob --team billing --remove-team shop"`
	Rotate  userRotate  `cmd:"" effect:"changes" help:"Print a new access key for a user. The old one works until you run this again with --finish." example:"kmsd user rotate bob"`
	Delete  userDelete  `cmd:"" effect:"destroys" help:"Delete a user and end their sessions. It lists the values to rotate, and what it could not end." example:"kmsd user delete bob"`
	Block   userBlock   `cmd:"" effect:"destroys" help:"End the access of a person who uses single sign-on. It lists the values to rotate, and what it could not end." example:"kmsd user block carol@example.com"`
	Report  userReport  `cmd:"" effect:"reads" help:"List what a person knows, what they have set up, and what stops working without them. It also works after they have left." example:"kmsd user report carol@example.com"`
	Unblock userUnblock `cmd:"" effect:"changes" help:"Let a blocked person sign in again." example:"kmsd user unblock carol@example.com"`
	Blocked userBlocked `cmd:"" effect:"reads" help:"List the blocked people." example:"kmsd user blocked"`
}

type userRotate struct {
	Name   string `arg:"" help:"The user."`
	Invite bool   `xor:"step" help:"End all of the user's access keys now, and print an invitation. If a key was stolen, use kmsd user delete instead."`
	RotationFlags
}

func (c *userRotate) Run(ctx context.Context, std *cli.Streams) error {
	if !c.Invite {
		return c.rotate(ctx, std, people, c.Name)
	}
	a, err := people.open(ctx, std, &c.KmsdOnly, c.Name)
	if err != nil {
		return err
	}
	return c.reinvite(ctx, a)
}

// MemberFlags name a user's rights.
type MemberFlags struct {
	Team    []string `sep:"none" placeholder:"NAME" help:"A team whose rights the user gets. Repeat the flag for several."`
	Admin   bool     `xor:"level,admin" help:"Allow everything in the account. In the operator account, that includes managing the cluster."`
	Auditor bool     `xor:"level,auditor" help:"Allow reading settings and the audit log, but no values."`
}

func (f MemberFlags) empty() bool { return len(f.Team) == 0 && !f.Admin && !f.Auditor }

// resolve returns the ARNs of the groups and managed policies that the flags stand for.
func (f MemberFlags) resolve(ctx context.Context, s *session) (arns []string, err error) {
	for _, name := range f.Team {
		if err := teams.checkName(name); err != nil {
			return nil, err
		}
		g, _, err := s.findGroup(ctx, name)
		if err != nil {
			return nil, err
		}
		if g == nil {
			return nil, fmt.Errorf("there is no team %s: see kmsd team list", name)
		}
		arns = append(arns, g.Arn)
	}
	if f.Admin {
		arns = append(arns, adminPolicy)
	}
	if f.Auditor {
		arns = append(arns, auditorPolicy)
	}
	return sortedSet(arns), nil
}

func isGroup(addition string) bool {
	arn, _ := awstypes.ParseARN(addition)
	return strings.HasPrefix(arn.Resource, "group/")
}

// give adds groups and managed policies to a user.
func (a *identity) give(ctx context.Context, arns []string) (err error) {
	for _, arn := range arns {
		if isGroup(arn) {
			err = a.callWithName(ctx, "iam:AddUserToGroup", input{"GroupName": path.Base(arn)}, nil)
		} else {
			err = a.callWithName(ctx, "iam:AttachUserPolicy", input{"PolicyArn": arn}, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// takeAway removes some of a user's additions.
func (a *identity) takeAway(ctx context.Context, additions []string) (err error) {
	for _, addition := range additions {
		switch name, isInline := strings.CutPrefix(addition, inlinePolicy); {
		case isInline:
			err = a.callWithName(ctx, "iam:DeleteUserPolicy", input{"PolicyName": name}, nil)
		case isGroup(addition):
			err = a.callWithName(ctx, "iam:RemoveUserFromGroup", input{"GroupName": path.Base(addition)}, nil)
		default:
			err = a.callWithName(ctx, "iam:DetachUserPolicy", input{"PolicyArn": addition}, nil)
		}
		if err != nil && !missing(err) {
			return err
		}
	}
	return nil
}

// groupPolicies returns the ARNs of a group's managed policies.
func (s *session) groupPolicies(ctx context.Context, groupARN string) ([]string, error) {
	var out struct {
		ARNs []string `xml:"AttachedPolicies>member>PolicyArn"`
	}
	err := s.Call(ctx, "iam:ListAttachedGroupPolicies", input{"GroupName": path.Base(groupARN)}, &out)
	return out.ARNs, err
}

// printUserPolicies prints, for --dry-run, the managed policies that a user would have, also through groups.
func (s *session) printUserPolicies(ctx context.Context, additions []string) error {
	var policies []string
	for _, addition := range additions {
		if isGroup(addition) {
			ofGroup, err := s.groupPolicies(ctx, addition)
			if err != nil {
				return err
			}
			policies = append(policies, ofGroup...)
		} else if !strings.HasPrefix(addition, inlinePolicy) {
			policies = append(policies, addition)
		}
	}
	documents := map[string]json.RawMessage{}
	for _, arn := range policies {
		text, err := s.policyText(ctx, arn)
		if err != nil {
			return err
		}
		documents[arn] = json.RawMessage(text)
	}
	return s.std.JSON(documents)
}
