package keycmd

import (
	"context"
	"fmt"
	"maps"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/wire/admin"
)

// questionsAtOnce is low, because a node answers them in its pool for slow work.
const questionsAtOnce = 8

// A question asks who is allowed an action, in a call with some values of condition keys.
type question struct {
	action, resource string
	values           map[string][]string
}

func (q question) id() string { return fmt.Sprintf("%q %q %q", q.action, q.resource, q.values) }

// about returns the same question about a key. Unless aliases is nil, it asks as if that key had those.
func (q question) about(keyARN string, aliases []string) question {
	const aliasesKey = "kms:ResourceAliases"
	values := map[string][]string{}
	maps.Copy(values, q.values)
	delete(values, aliasesKey)
	if aliases != nil {
		values[aliasesKey] = aliases
	}
	return question{q.action, keyARN, values}
}

// access finds out who is allowed what, and caches the answers. It is not safe for concurrent use.
type access struct {
	client  *kmsclient.Client
	answers map[string][]admin.AllowedPrincipal
}

// ask fetches the answers that are still missing. The very first question goes alone, so that a caller without
// the permission leaves only one denial in the audit log.
func (a *access) ask(ctx context.Context, questions []question) error {
	if len(a.answers) == 0 && len(questions) > 1 {
		if err := a.ask(ctx, questions[:1]); err != nil {
			return err
		}
	}
	var missing []question
	seen := map[string]bool{}
	for _, q := range questions {
		if _, known := a.answers[q.id()]; !known && !seen[q.id()] {
			seen[q.id()] = true
			missing = append(missing, q)
		}
	}
	answers, err := kmsclient.ReadEach(questionsAtOnce, missing, func(q question) ([]admin.AllowedPrincipal, error) {
		return a.client.AllowedWith(ctx, q.action, q.resource, q.values)
	})
	if a.answers == nil {
		a.answers = map[string][]admin.AllowedPrincipal{}
	}
	for i, answer := range answers {
		a.answers[missing[i].id()] = answer
	}
	return err
}

// answer returns what ask has fetched. The caller must not change it.
func (a *access) answer(q question) []admin.AllowedPrincipal { return a.answers[q.id()] }

// isOtherAccount reports whether a principal belongs to another account, whose own policies were not evaluated.
func isOtherAccount(who admin.AllowedPrincipal) bool { return who.Principal.Type == "AWSAccount" }

func byPrincipal(list []admin.AllowedPrincipal) map[admin.PrincipalSeen]admin.AllowedPrincipal {
	found := map[admin.PrincipalSeen]admin.AllowedPrincipal{}
	for _, who := range list {
		found[who.Principal] = who
	}
	return found
}
