package kmsclient

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// denial finds the principal, the action and the resource in the text of a denial. IAM writes some resources
// as "user NAME".
var denial = lazyre.New(`User: (\S+) is not authorized to perform: (\S+)(?: on resource: (.+?)(?: because | with an explicit |$))?`)

// A Denial is a call that a policy of a kmsd cluster has refused. Its fields are untrusted text.
type Denial struct {
	Principal, Action string
	// Resource is as kmsd explain takes it, or "". Region qualifies one that is no ARN.
	Resource, Region string
	// Alias is the name by which the call has named a key, or "".
	Alias string
	// Context is the call's encryption context.
	Context map[string]string
	// Explicit is set for a Deny, and MayNotExist if the node does not say whether the resource exists.
	Explicit, MayNotExist bool
	// ByKey is set if the key of a secret or a parameter has refused the call. Action and Resource are the value's.
	ByKey bool
	// limit is the node's reason for refusing a call under a prefix that the caller owns, or "".
	limit string
}

// ParseDenial returns nil unless a message is a denial by a policy.
func ParseDenial(message string) *Denial { return request{}.parseDenial(message) }

func (r request) parseDenial(message string) *Denial {
	d := &Denial{
		Principal: r.caller, Action: r.service + ":" + r.action, Resource: r.key, Region: r.region, Context: r.context,
		Explicit: strings.Contains(message, " with an explicit "), MayNotExist: strings.Contains(message, "the resource does not exist"),
	}
	match := denial.FindStringSubmatch(message)
	if match != nil {
		d.Principal, d.Action, d.Resource = match[1], match[2], deniedResource(match[3])
	}
	d.ByKey = match == nil
	d.limit = ownership.LimitIn(message)
	if strings.HasPrefix(r.key, awstypes.AliasPrefix) && d.Action == "kms:"+r.action && keyARN.MatchString(d.Resource) {
		d.Alias = r.key
	}
	switch {
	case d.Principal == "":
		return nil
	case r.service == "ssm" && strings.HasPrefix(d.Action, "kms:") && r.key != "": // only the parameter gives the call's context
		d.ByKey = true
		d.Action = "ssm:" + r.action
		d.Resource = r.key
	case (r.service == "kms" || r.service == "") && d.Resource == "":
		d.Resource = r.key
	}
	return d
}

// DenialAdvice returns the next steps for the text of a denial, or "" for another text.
func DenialAdvice(message, region string) string {
	return request{region: region}.parseDenial(message).advice()
}

// advice ends with the command, so that a script can find it. d may be nil.
func (d *Denial) advice() string {
	switch {
	case d == nil:
		return ""
	case d.isOfExplain():
		return d.Remedy()
	case d.limit != "": // the message has the remedy
		return "To see why: " + d.ExplainCommand()
	}
	return strings.TrimSpace(d.Remedy() + "\nTo see why: " + d.ExplainCommand())
}

func (d *Denial) isOfExplain() bool { return strings.HasPrefix(d.Action, "kmsd:Explain") }

// Remedy says what to ask an administrator, or is "" if only ExplainCommand can tell.
func (d *Denial) Remedy() string {
	isPerson := strings.Contains(d.Principal, ":user"+awstypes.PeoplePath) || strings.Contains(d.Principal, ":assumed-role/"+awstypes.TeamPrefix)
	switch {
	case d.isOfExplain():
		return "Ask an administrator of your account to run this command."
	case d.limit != "":
		return d.limit
	case !isPerson || d.Explicit || d.ByKey:
	case d.Action == "kms:ListKeys":
		return "An administrator can allow that with: kmsd team update TEAM --list-keys"
	case d.Action == "kms:CreateKey":
		return "Members can create, but not import, keys whose names begin with a prefix that their team owns in this Region. " +
			"An administrator gives a team one with: kmsd team update TEAM --own PREFIX/"
	case d.Action == "kms:PutKeyPolicy":
		return "Members can share their team's keys with applications. For anything else, ask an administrator."
	case slices.Contains([]string{"secretsmanager:CreateSecret", "secretsmanager:PutSecretValue", "ssm:PutParameter"}, d.Action):
		return "Members can store values whose names begin with one of their team's prefixes. " +
			"Look those up with kmsd whoami on a terminal, or ask an administrator to run: kmsd team show TEAM"
	}
	return ""
}

// WithoutOwnerLimit replaces the node's reason in the denial of a Call by the general advice. It is for a command
// that chooses the call's tags itself.
func WithoutOwnerLimit(err error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok || e.Denial == nil || e.Denial.limit == "" {
		return err
	}
	general := *e.Denial
	general.limit = ""
	message, _, _ := strings.Cut(e.message, ". "+e.Denial.limit)
	return &Error{Cause: e.Cause, Denial: &general, message: message + "\n" + general.advice(), err: e.err}
}

// maxExplainedPairs limits the encryption context in a printed command.
const maxExplainedPairs = 10

// ExplainCommand returns the command that shows the reason.
func (d *Denial) ExplainCommand() string {
	words := []string{quoted(d.Principal), quoted(d.Action)}
	if d.Resource != "" {
		words = append(words, quoted(d.Resource))
	} else if d.Action == "kms:Decrypt" || d.Action == "kms:ReEncryptFrom" { // only the ciphertext names the key
		words = append(words, "KEY")
	}
	command := safetext.NewCommand("kmsd explain", words...)
	if d.Resource != "" && d.Region != "" && !strings.HasPrefix(d.Action, "iam:") && !strings.HasPrefix(d.Resource, "arn:") {
		command = command.Flag("--region", quoted(d.Region))
	}
	return withContext(command, d.Context).String()
}

// withContext adds an encryption context to kmsd explain. A long pair is shortened before it is quoted.
func withContext(command safetext.Command, context map[string]string) safetext.Command {
	names := slices.Sorted(maps.Keys(context))
	for _, name := range names[:min(len(names), maxExplainedPairs)] {
		command = command.Flag("--context", quoted("kms:EncryptionContext:"+name+"="+context[name]))
	}
	return command
}

// deniedResource returns a denial's resource as kmsd explain takes it, or "" if it names no single one.
func deniedResource(shown string) string {
	kind, name, hasKind := strings.Cut(shown, " ")
	switch {
	case strings.HasSuffix(shown, "*"):
		return ""
	case !hasKind, strings.HasPrefix(kind, "arn:"):
		return kind
	case strings.HasPrefix(name, "arn:"):
		return name
	case kind == "user", kind == "role", kind == "group":
		return kind + "/" + name
	}
	return ""
}
