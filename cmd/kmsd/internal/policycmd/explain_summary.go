package policycmd

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// resourceLabels name the resources of each service in a summary.
var resourceLabels = map[string]string{"kms": "key", "secretsmanager": "secret", "ssm": "parameter"}

// viaService is the condition key that a direct call never has, so its absence is no assumption.
const viaService = "kms:viaservice"

// A summary is the short form of an explanation, which a terminal gets.
type summary struct {
	*admin.ExplainResponse
	names cli.Names
}

// printSummary prints the answer, the reason for each decision, and the caveats that apply.
func (c *Explain) printSummary(ctx context.Context, std *cli.Streams, e *admin.ExplainResponse) error {
	s := summary{e, c.namesFor(cmp.Or(strings.TrimPrefix(e.Resource, "*"), e.Principal.ARN))}
	service, _, _ := strings.Cut(e.Action, ":")
	label := resourceLabels[service]
	if label == "" || e.Resource == "*" {
		label = "reason"
	}
	rows := s.decisionRows(e, label, "")
	if e.Allowed && e.Key != nil {
		rows = append(rows, s.decisionRows(e.Key, "key", s.name(c.keyName(ctx, std, e.Key.Resource))+": ")...)
	}
	rows = append(rows, s.caveats()...)
	if err := std.Printf("%s\n", s.answer()); err != nil {
		return err
	}
	return std.Table(rows...)
}

// keyName returns the name of a key, or else its ID or ARN. The admin socket cannot look up aliases.
func (c *Explain) keyName(ctx context.Context, std *cli.Streams, arn string) string {
	if !c.HasEndpoint() {
		return arn
	}
	client, err := c.Resolve(std)
	if err != nil {
		return arn
	}
	rows := [][]string{{arn}}
	std.ShowNames(ctx, client, rows, 0)
	return rows[0][0]
}

func (s summary) name(arn string) string {
	rows := [][]string{{arn}}
	s.names.Replace(rows, 0)
	return rows[0][0]
}

func (s summary) answer() string {
	who := s.name(s.Principal.ARN)
	if role, isAnySession := strings.CutSuffix(who, "/*"); isAnySession {
		who = strings.Replace(role, "session ", "role ", 1)
	}
	_, call, _ := strings.Cut(s.Action, ":")
	if s.Resource != "*" {
		call += " on " + s.name(s.Resource)
	}
	switch {
	case !s.Allowed:
		return "Denied: " + who + " may not call " + call + "."
	case s.Key != nil && !s.Key.Allowed:
		return "Denied: " + who + " may call " + call + ", but may not use its key."
	}
	return "Allowed: " + who + " may call " + call + "."
}

// decisionRows gives the reason for one decision and, after a denial, the statement that comes closest to allowing it.
func (s summary) decisionRows(e *admin.ExplainResponse, label, prefix string) [][]string {
	rows := [][]string{{"  " + label, prefix + s.reason(e)}}
	if n := e.Nearest; n != nil {
		why := mismatch(n)
		if n.ConditionKey == viaService && slices.Contains(e.AbsentKeys, viaService) {
			why = "its Condition is for calls through a service"
		}
		rows = append(rows, []string{"  nearest", fmt.Sprintf("%s, statement %d: %s", s.policy(n.Policy, n.Holder), n.Index+1, why)})
		if advice := resourceAdvice[n.Mistake]; advice != "" {
			rows = append(rows, []string{"  hint", advice})
		}
	}
	return rows
}

func (s summary) reason(e *admin.ExplainResponse) string {
	decision := "denied"
	if e.Allowed {
		decision = "allowed"
	}
	switch st := e.Statement; {
	case st != nil:
		return fmt.Sprintf("%s by %s, statement %s", decision, s.policy(st.Policy, st.Holder), statementName(st))
	case e.Grant != nil:
		return "allowed by grant " + e.Grant.ID
	case e.Allowed:
		return "allowed " + strings.TrimPrefix(reasonText(e), "implicitly, ")
	case e.Ground == "":
		return "denied regardless of policies: " + e.Message
	case e.Ground == "resource-based policy" && strings.HasPrefix(e.Action, "kms:"):
		return "the key policy does not allow it"
	}
	return "no " + e.Ground + " allows it"
}

// statementName returns a statement's Sid, or its number if the Sid is missing or is a phrase.
func statementName(st *admin.Statement) string {
	if st.Sid == "" || strings.Contains(st.Sid, " ") {
		return strconv.Itoa(st.Index + 1)
	}
	return st.Sid
}

// policy names a policy. It adds the user, group or role that has it, unless that is the principal.
func (s summary) policy(name, holder string) string {
	arn, _ := awstypes.ParseARN(holder)
	switch {
	case arn.Service == "kms":
		return "the key policy"
	case strings.HasSuffix(name, " policy"): // IAM's names have no spaces
		return "the " + name
	case holder == s.Principal.ARN:
		return "policy " + path.Base(name)
	}
	return "policy " + path.Base(name) + " of " + s.name(holder)
}

// caveats returns the reasons for which a real call can have another outcome.
func (s summary) caveats() (rows [][]string) {
	absent, state := s.AbsentKeys, s.KeyState
	if s.Allowed && s.Key != nil {
		absent = slices.Compact(slices.Sorted(slices.Values(slices.Concat(absent, s.Key.AbsentKeys))))
		state = s.Key.KeyState
	}
	absent = slices.DeleteFunc(slices.Clone(absent), func(key string) bool { return key == viaService })
	if s.Obstacle != "" {
		rows = append(rows, []string{"  warning", "the call fails while " + s.Obstacle})
	} else if state != "" { // a node of f8cddcc2 names no obstacle
		rows = append(rows, []string{"  warning", "the call fails while the key's state is " + state})
	}
	for _, provider := range s.Unbounded {
		rows = append(rows, []string{"  warning", openTrustWarning(provider)})
	}
	if len(absent) > 0 {
		rows = append(rows, []string{"  assumed", "no value for " + strings.Join(absent, ", ") + "; --context sets one"})
	}
	if text := omittedInputs(s.ExplainResponse); text != "" {
		rows = append(rows, []string{"  left out", text})
	}
	return rows
}
