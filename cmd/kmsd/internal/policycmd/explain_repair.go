package policycmd

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/wire/admin"
)

// valueFlags has the narrowest flag of kmsd app update and kmsd team update that allows an action.
var valueFlags = map[string]string{
	"secretsmanager:GetSecretValue": "--secret",
	"secretsmanager:CreateSecret":   "--write-secrets",
	"secretsmanager:PutSecretValue": "--write-secrets",
	"secretsmanager:UpdateSecret":   "--write-secrets",
	"ssm:GetParameter":              "--read-parameters",
	"ssm:GetParameters":             "--read-parameters",
	"ssm:GetParametersByPath":       "--parameter-path",
	"ssm:PutParameter":              "--write-parameters",
}

// keyUses are the actions that kmsd key share allows, as far as the key's type has them.
var keyUses = slices.Concat(
	kms.UseActions(kms.EncryptDecrypt, false), kms.UseActions(kms.GenerateVerifyMac, false),
	kms.UseActions(kms.SignVerify, true), kms.UseActions(kms.KeyAgreement, true), kms.UseActions(kms.EncapsulateDecapsulate, true),
)

// keyLookups are part of a share, but no reason for one.
var keyLookups = []string{"kms:DescribeKey", "kms:GetPublicKey"}

// A repair is a command with its effect, which is more than allowing the one call. The zero value means that there is none.
type repair struct{ command, effect string }

// printRepair prints the commands that would allow a denied call, if there are any.
func (c *Explain) printRepair(std *cli.Streams, e *admin.ExplainResponse) error {
	commands := c.repairCommands(e)
	if len(commands) == 0 || slices.Contains(commands, repair{}) {
		return nil
	}
	resource, _ := kms.ParseARN(e.Resource)
	if err := std.Printf("\nTo allow it, an administrator of account %s can run:\n", resource.Account); err != nil {
		return err
	}
	flags := " --region " + safetext.ShellWord(resource.Region) + std.Target
	if !c.HasEndpoint() { // the admin socket has answered, and the variables or the login may name another cluster
		flags += " --endpoint URL"
	}
	for _, r := range commands {
		if err := std.Printf("  %s%s\n    That lets %s.\n", r.command, flags, r.effect); err != nil {
			return err
		}
	}
	return nil
}

// repairCommands returns a command for each missing permission.
func (c *Explain) repairCommands(e *admin.ExplainResponse) (commands []repair) {
	if strings.HasPrefix(e.Action, "kms:") {
		return []repair{c.repairKeyCall(e)}
	}
	if !e.Allowed {
		commands = append(commands, c.updateCommand(e))
	}
	if e.Key == nil || e.Key.Allowed {
		return commands
	}
	updateCoversKey := !e.Allowed && lacksOnlyAllow(e.Key) && e.Key.Ground == iam.ByIdentity.String()
	if !updateCoversKey {
		commands = append(commands, shareCommand(e.Key, e.Key.Resource))
	}
	return commands
}

// repairKeyCall offers a share unless the key may be AWS managed. Such a key has an alias under aws/, and
// its policy does not defer its use to IAM.
func (c *Explain) repairKeyCall(e *admin.ExplainResponse) repair {
	switch {
	case strings.Contains(c.Resource, "alias/aws/"):
		return repair{}
	case strings.HasPrefix(c.Resource, "alias/"):
		return shareCommand(e, c.Resource)
	case e.Ground == iam.ByIdentity.String():
		return shareCommand(e, e.Resource)
	}
	return repair{}
}

// shareCommand omits --only, which would take away the use that an earlier share allows.
func shareCommand(e *admin.ExplainResponse, key string) repair {
	kind, name := findIdentity(e, "app", "team", "user")
	if kind == "" || !lacksOnlyAllow(e) || !slices.Contains(keyUses, e.Action) || slices.Contains(keyLookups, e.Action) {
		return repair{}
	}
	return repair{
		command: "kmsd key share " + safetext.ShellWord(key) + " --" + kind + " " + safetext.ShellWord(name),
		effect:  describeHolder(kind, name) + " use the key in every way, without conditions; --only limits it",
	}
}

func (c *Explain) updateCommand(e *admin.ExplainResponse) repair {
	kind, name := findIdentity(e, "app", "team")
	flag := valueFlags[e.Action]
	value := c.Resource // a secret's ARN does not show where its name ends
	noun := "secrets"
	if strings.HasPrefix(e.Action, "ssm:") {
		noun = "parameters"
		value = shortName(e.Resource)
	}
	isPrefix := strings.HasSuffix(value, "/") || strings.Contains(e.Resource, "*")
	if kind == "" || flag == "" || isPrefix || !lacksOnlyAllow(e) {
		return repair{}
	}
	access := " read "
	if strings.HasPrefix(flag, "--write-") {
		access = " read and change "
	} else if flag == "--parameter-path" {
		access = " read the parameters below "
	}
	effect := describeHolder(kind, name) + access + value
	if kind == "team" {
		effect += ", and list the names of all " + noun
	}
	return repair{
		command: "kmsd " + kind + " update " + safetext.ShellWord(name) + " " + flag + " " + safetext.ShellWord(value),
		effect:  effect,
	}
}

func describeHolder(kind, name string) string {
	if kind == "team" {
		return "everyone in team " + name
	}
	return kind + " " + name
}

// lacksOnlyAllow reports whether one more Allow in the resource's account is the remedy. It is not after a Deny, beyond a
// boundary or a session policy, or if it would bypass a condition that someone has written.
func lacksOnlyAllow(e *admin.ExplainResponse) bool {
	principal, _ := kms.ParseARN(e.Principal.ARN)
	resource, isARN := kms.ParseARN(e.Resource)
	if e.Allowed || e.Explicit || e.Ground == "" || !isARN || principal.Account != resource.Account {
		return false
	}
	if n := e.Nearest; n != nil && n.ConditionKey != "" {
		isGenerated := strings.Contains(n.Policy, ":policy/kmsd-")
		if !isGenerated {
			return false
		}
	}
	return !slices.ContainsFunc(e.Policies, func(p admin.PolicyResult) bool {
		isLimit := p.Kind == admin.PolicyBoundary || p.Kind == admin.PolicySession
		return isLimit && !p.Allows
	})
}

// findIdentity returns the principal, or else the first role or team whose policies it has, that is of one of the kinds.
func findIdentity(e *admin.ExplainResponse, kinds ...string) (kind, name string) {
	arns := []string{e.Principal.ARN}
	for _, p := range e.Policies {
		if p.Kind == admin.PolicyIdentity {
			arns = append(arns, p.Holder)
		}
	}
	for _, arn := range arns {
		kind, name, _ = strings.Cut(shortName(arn), " ")
		if slices.Contains(kinds, kind) {
			return kind, name
		}
	}
	return "", ""
}

// shortName returns the name that an ARN has in its own account, such as "app shop" or "/shop/host".
func shortName(text string) string {
	arn, _ := kms.ParseARN(text)
	rows := [][]string{{text}}
	cli.Names{Account: arn.Account, Region: arn.Region}.Replace(rows, 0)
	return rows[0][0]
}
