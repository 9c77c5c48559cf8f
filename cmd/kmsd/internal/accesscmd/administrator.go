package accesscmd

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

var (
	// escalations are the actions with which a caller can give itself more rights, or act as someone who has them.
	escalations = strings.Fields(`iam:AttachUserPolicy iam:AttachGroupPolicy iam:AttachRolePolicy
		iam:PutUserPolicy iam:PutGroupPolicy iam:PutRolePolicy iam:CreatePolicyVersion
		iam:AddUserToGroup iam:CreateAccessKey iam:UpdateAssumeRolePolicy`)
	// operatorEscalations are those that work only in the operator account.
	operatorEscalations = strings.Fields(`kmsd:ResetRootCredential kmsd:CreateJoinToken kmsd:SetBackupRecipients kmsd:SetRecoveryRecipient`)
)

// warnOfAdministrator warns if a managed policy or group that a user or team gets leads to every right. In the operator
// account, it adds that this includes managing the cluster.
func (s *session) warnOfAdministrator(ctx context.Context, holder string, additions []string) {
	isAdministrator := slices.Contains(additions, adminPolicy)
	for _, arn := range without(additions, []string{adminPolicy}) {
		if route := s.routeToEveryRight(ctx, holder, arn); route != "" {
			s.note("Warning: whoever gets %s is in effect an administrator, because %s leads to every right.", path.Base(arn), route)
			isAdministrator = true
		}
	}
	if !isAdministrator {
		return
	}
	const reach = "the operator account, an administrator also manages the cluster, and can disrupt all accounts."
	if isOperator, err := s.isOperatorAccount(ctx); err != nil {
		s.note("If %s is %s", s.account, reach)
	} else if isOperator {
		s.note("Because %s is %s", s.account, reach)
	}
}

// isOperatorAccount reports whether the caller's account manages the cluster, by asking whether its root user may get a
// backup.
func (s *session) isOperatorAccount(ctx context.Context) (bool, error) {
	question := &admin.ExplainRequest{Principal: "arn:aws:iam::" + s.account + ":root", Action: "kmsd:GetBackup", Resource: "*"}
	e, err := s.Do(ctx, admin.ExplainAccess, question)
	return e.Allowed, err
}

// routeToEveryRight is findRouteToEveryRight, but only warns if it cannot tell.
func (s *session) routeToEveryRight(ctx context.Context, holder, arn string) string {
	route, err := s.findRouteToEveryRight(ctx, holder, arn)
	if err != nil {
		s.note("Warning: could not check whether %s leads to every right: %s", path.Base(arn), firstLine(err))
	}
	return route
}

// findRouteToEveryRight returns the action or policy through which a managed policy or a group leads to every right,
// or "".
func (s *session) findRouteToEveryRight(ctx context.Context, holder, arn string) (route string, err error) {
	policies := []string{arn}
	if isGroup(arn) {
		policies, err = s.groupPolicies(ctx, arn)
	}
	if slices.Contains(policies, adminPolicy) {
		return path.Base(adminPolicy), nil
	}
	for _, policy := range policies {
		isHarmless := policy == auditorPolicy || strings.Contains(policy, ":policy"+teams.path)
		if p, isPrefix := ownership.OfPolicy(policy); isPrefix {
			_, _, err := s.findPrefixPolicy(ctx, p)
			isHarmless = err == nil
		}
		if !isHarmless && route == "" && err == nil {
			route, err = s.allowedEscalation(ctx, holder, policy)
		}
	}
	return route, err
}

// allowedEscalation returns an escalation that a managed policy allows, or "".
func (s *session) allowedEscalation(ctx context.Context, holder, policy string) (string, error) {
	text, err := s.policyText(ctx, policy)
	if err != nil {
		return "", err
	}
	return s.escalationIn(ctx, holder, text)
}

// inlineEscalation returns an escalation that an inline policy of a role or group allows, or "".
func (s *session) inlineEscalation(ctx context.Context, holder, kind, arn string) (string, error) {
	type names struct {
		Inline []string `xml:"PolicyNames>member"`
	}
	for page, err := range kmsclient.Pages[names](ctx, s.Client, "iam:List"+kind+"Policies", input{kind + "Name": path.Base(arn)}) {
		if err != nil {
			return "", err
		}
		for _, name := range page.Inline {
			var out struct{ PolicyDocument string }
			if err := s.Call(ctx, "iam:Get"+kind+"Policy", input{kind + "Name": path.Base(arn), "PolicyName": name}, &out); err != nil {
				return "", err
			}
			if route, err := s.escalationIn(ctx, holder, unescape(out.PolicyDocument)); route != "" || err != nil {
				return route, err
			}
		}
	}
	return "", nil
}

// escalationIn returns an escalation that a policy's text allows, or "". The simulation knows no caller,
// so it misses one that depends on a condition, or is limited to identities of another name or path.
func (s *session) escalationIn(ctx context.Context, holder, text string) (string, error) {
	type results struct {
		Actions []struct {
			EvalActionName string
			Decisions      []string `xml:"ResourceSpecificResults>member>EvalResourceDecision"`
		} `xml:"EvaluationResults>member"`
	}
	in := input{
		"PolicyInputList": []string{text}, "ActionNames": slices.Concat(escalations, operatorEscalations), "ResourceArns": s.sampleIdentities(holder),
		"ContextEntries": []input{{"ContextKeyName": "aws:SecureTransport", "ContextKeyType": "boolean", "ContextKeyValues": []string{"true"}}},
	}
	for page, err := range kmsclient.Pages[results](ctx, s.Client, "iam:SimulateCustomPolicy", in) {
		if err != nil {
			return "", err
		}
		for _, result := range page.Actions {
			if slices.Contains(result.Decisions, "allowed") {
				return s.ifEffective(ctx, result.EvalActionName)
			}
		}
	}
	return "", nil
}

// ifEffective returns an action, or "" if it has no effect in the caller's account.
func (s *session) ifEffective(ctx context.Context, action string) (string, error) {
	if !slices.Contains(operatorEscalations, action) {
		return action, nil
	}
	if isOperator, err := s.isOperatorAccount(ctx); !isOperator {
		return "", err
	}
	return action, nil
}

// sampleIdentities returns the ARNs that a user, an application and a team of one name would have.
func (s *session) sampleIdentities(name string) (arns []string) {
	for _, resource := range []string{
		"user" + people.path + name, "user" + apps.path + name, "role" + apps.path + name, "policy" + apps.path + apps.policyName(name),
		"role" + teams.path + teams.prefix + name, "group" + teams.path + teams.prefix + name, "policy" + teams.path + teams.policyName(name),
	} {
		arns = append(arns, "arn:aws:iam::"+s.account+":"+resource)
	}
	return arns
}
