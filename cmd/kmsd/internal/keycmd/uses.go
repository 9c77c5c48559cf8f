package keycmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/wire/admin"
)

// A route is a call that a service makes to a key, with the permissions of its own caller.
type route struct {
	kind, service, keyAction string
	// contextKey is the key of the encryption context that holds a value's ARN. causes are the actions on a value that make
	// the call. KMIP has neither, because a client's role names its key, and the server checks it before a move.
	contextKey string
	causes     []string
}

const (
	kindSecrets    = "secrets"
	kindParameters = "parameters"
	readByPath     = "GetParametersByPath"
)

var routes = []*route{
	{kindSecrets, "secretsmanager", "kms:Decrypt", "SecretARN", []string{"GetSecretValue"}},
	{kindSecrets, "secretsmanager", "kms:GenerateDataKey", "SecretARN", []string{"PutSecretValue", "UpdateSecret"}},
	{kindParameters, "ssm", "kms:Decrypt", "PARAMETER_ARN", []string{"GetParameter", "GetParameters", "GetParameterHistory", readByPath}},
	{kindParameters, "ssm", "kms:Encrypt", "PARAMETER_ARN", []string{"PutParameter"}},
	{kindParameters, "ssm", "kms:GenerateDataKey", "PARAMETER_ARN", []string{"PutParameter"}},
	{kind: "KMIP", service: "kmip", keyAction: "kms:Decrypt"},
	{kind: "KMIP", service: "kmip", keyAction: "kms:GenerateDataKey"},
}

// A use is one kind of call to a key, with those who may make it.
type use struct {
	question
	route   *route // nil for a direct call
	allowed []admin.AllowedPrincipal
	// unconfirmed is set if the use applies only to some values, and not all values under the key were checked.
	unconfirmed bool
}

// A useList has all ways in which a key can be used.
type useList struct {
	all []use
	// uncheckedValues counts the values beyond maxCheckedValues.
	uncheckedValues int
	// gap is set if the list lacks uses, and valuesGap if some are unconfirmed because the values are unknown.
	gap       gap
	valuesGap gap
}

// gapIf says what the list lacks. The values that were not checked count only if they matter.
func (l useList) gapIf(valuesMatter bool) gap {
	switch {
	case l.gap.failure != "" || !valuesMatter:
		return l.gap
	case l.valuesGap.failure != "":
		return l.valuesGap
	}
	return gap{Incomplete: fmt.Sprintf("the readers of %s were not checked", plural.Counted(l.uncheckedValues, "more value"))}
}

func questionsOf(uses []use) (questions []question) {
	for _, u := range uses {
		questions = append(questions, u.question)
	}
	return questions
}

// findGeneralUses asks who may call the key directly, and who may through each service for any value.
func (d *details) findGeneralUses(ctx context.Context) useList {
	var uses []use
	for _, action := range awstypes.UseActions(d.Usage, d.Spec.Asymmetric()) {
		uses = append(uses, use{action: action, resource: d.ARN})
	}
	if d.Spec == awstypes.SymmetricDefault {
		for _, r := range routes {
			via := kmsclient.Via(r.service, d.client.Region())
			uses = append(uses, use{question: question{r.keyAction, d.ARN, via}, route: r})
		}
	}
	return d.access.answerUses(ctx, uses)
}

// answerUses finds out who is allowed each use.
func (a *access) answerUses(ctx context.Context, uses []use) (list useList) {
	if list.gap.failed(a.ask(ctx, questionsOf(uses))) {
		return list
	}
	for _, u := range uses {
		u.allowed = a.answer(u.question)
		list.all = append(list.all, u)
	}
	return list
}

// mayHaveForeignValues reports whether another account can store values under the key.
func (d *details) mayHaveForeignValues() bool {
	reachesOthers := func(u use) bool { return u.route != nil && slices.ContainsFunc(u.allowed, isOtherAccount) }
	mayBeShared := d.generalUses.gap.failure != "" || slices.ContainsFunc(d.generalUses.all, reachesOthers)
	return d.Spec == awstypes.SymmetricDefault && !d.managedByAWS && mayBeShared
}
