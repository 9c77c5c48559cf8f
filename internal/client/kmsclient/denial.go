package kmsclient

import (
	"errors"
	"regexp"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// denial finds the principal, the action and the resource in the text of a denial. IAM writes some resources
// as "user NAME".
var denial = regexp.MustCompile(`User: (\S+) is not authorized to perform: (\S+)(?: on resource: (.+?)(?: because | with an explicit |$))?`)

// isKeyDenial reports whether Secrets Manager may not use a secret's key for the caller.
func isKeyDenial(err error) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && api.ErrorMessage() == "Access to KMS is not allowed"
}

// DenialAdvice returns a line with the kmsd explain command for the text of a denial, or "" for another text.
func DenialAdvice(message, region string) string {
	return request{region: region}.denialAdvice(message)
}

func (r request) denialAdvice(message string) string {
	principal, action, resource := r.caller, r.service+":"+r.action, r.key
	if match := denial.FindStringSubmatch(message); match != nil {
		principal, action, resource = match[1], match[2], deniedResource(match[3])
	}
	switch {
	case principal == "":
		return ""
	case strings.HasPrefix(action, "kmsd:Explain"):
		return "Ask an administrator of your account to run this command."
	case r.service == "ssm" && strings.HasPrefix(action, "kms:") && r.key != "": // only the parameter gives the call's context
		action, resource = "ssm:"+r.action, r.key
	case r.service == "kms" && resource == "":
		resource = r.key
	}
	words := []string{principal, action}
	if resource != "" {
		words = append(words, resource)
	}
	if resource != "" && r.region != "" && r.service != "iam" && !strings.HasPrefix(resource, "arn:") {
		words = append(words, "--region", r.region)
	}
	for i, word := range words {
		words[i] = safetext.ShellWord(quoted(word))
	}
	return "To see why: kmsd explain " + strings.Join(words, " ")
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
