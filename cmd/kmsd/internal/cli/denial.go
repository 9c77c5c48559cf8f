package cli

import (
	"cmp"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// verbs has plain words for the actions that people are refused most. A %s stands for the resource.
var verbs = map[string]string{
	"kms:Encrypt":             "encrypt with %s",
	"kms:GenerateDataKey":     "encrypt with %s",
	"kms:Decrypt":             "decrypt with %s",
	"kms:Sign":                "sign with %s",
	"kms:DescribeKey":         "see %s",
	"kms:CreateKey":           "create this key",
	"kms:ListKeys":            "list keys",
	"kms:TagResource":         "tag %s",
	"kms:UntagResource":       "remove tags from %s",
	"kms:PutKeyPolicy":        "make this change to the policy or the shares of %s",
	"kms:DisableKey":          "disable %s",
	"kms:EnableKey":           "enable %s",
	"kms:ScheduleKeyDeletion": "delete %s",
	"kms:RotateKeyOnDemand":   "rotate %s",
	"kms:CreateAlias":         "give this name to a key",

	"secretsmanager:GetSecretValue": "read %s",
	"secretsmanager:DescribeSecret": "see %s",
	"secretsmanager:CreateSecret":   "create %s",
	"secretsmanager:PutSecretValue": "change %s",
	"secretsmanager:UpdateSecret":   "change %s",
	"secretsmanager:DeleteSecret":   "delete %s",
	"secretsmanager:ListSecrets":    "list secrets",

	"ssm:GetParameter":       "read %s",
	"ssm:PutParameter":       "change %s",
	"ssm:DeleteParameter":    "delete %s",
	"ssm:DescribeParameters": "list parameters",

	"cloudtrail:LookupEvents": "search the audit log",
}

var nouns = map[string]string{"kms": "the key ", "secretsmanager": "the secret ", "ssm": "the parameter "}

// shortenDenial returns an error's text with a denial as one sentence and the next step. It reports false for other errors.
func (s *Streams) shortenDenial(err error) (text string, isDenial bool) {
	if e, ok := errors.AsType[*kmsclient.Error](err); ok && e.Denial != nil {
		return strings.Replace(err.Error(), e.Error(), s.describeDenial(e.Denial), 1), true
	}
	if e, ok := errors.AsType[*adminclient.Error](err); ok {
		if d := kmsclient.ParseDenial(e.Message); d != nil {
			return strings.Replace(err.Error(), e.Error(), s.describeDenial(d), 1), true
		}
	}
	return "", false
}

func (s *Streams) describeDenial(d *kmsclient.Denial) string {
	caller, _ := awstypes.ParseARN(d.Principal)
	resource, isARN := awstypes.ParseARN(d.Resource)
	names := Names{Account: caller.Account, Region: cmp.Or(resource.Region, d.Region)}
	name := d.Resource
	service, _, _ := strings.Cut(d.Action, ":")
	alias := d.Alias
	if d.Resource == s.NamedKey.ARN {
		alias = cmp.Or(alias, s.NamedKey.Alias)
	}
	if service == "kms" || (isARN && nouns[service] != "") {
		name = names.name(cmp.Or(alias, d.Resource))
	}
	sentence := names.name(d.Principal) + " may not " + refusedCall(d, service, name)
	switch {
	case d.Explicit:
		sentence += ", because a policy forbids it"
	case d.MayNotExist:
		sentence += ", or it does not exist"
	}
	return safetext.Line(sentence) + ".\n" + cmp.Or(d.Remedy(), "Ask an administrator, who can see why with: "+explainCommand(d, names, name))
}

// refusedCall says in words what was refused.
func refusedCall(d *kmsclient.Denial, service, name string) string {
	object := nouns[service] + name
	isKeyID := kmsclient.KeyID(name) == name && !strings.ContainsAny(name, ":/")
	if service == "kms" && isKeyID {
		object = "this key"
	}
	switch verb := verbs[d.Action]; {
	case d.ByKey:
		return "use the key of " + object
	case verb != "":
		return strings.Replace(verb, "%s", strings.TrimSpace(object), 1)
	case name == "" || service == "kmsd" || strings.HasSuffix(name, "/"): // IAM's lists are on a path
		return "call " + d.Action
	}
	return "call " + d.Action + " on " + object
}

// explainCommand names what kmsd explain finds by name, which it does not for a session or in another account.
func explainCommand(d *kmsclient.Denial, names Names, name string) string {
	short := *d
	if _, user, isUser := strings.Cut(d.Principal, ":user/"); isUser {
		short.Principal = "user/" + user[strings.LastIndexByte(user, '/')+1:]
	}
	if name != d.Resource {
		short.Resource = name
		short.Region = names.Region
	}
	if short.Region == kmsclient.DefaultRegion {
		short.Region = ""
	}
	return short.ExplainCommand()
}
