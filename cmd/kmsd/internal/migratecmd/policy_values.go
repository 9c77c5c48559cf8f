package migratecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// readPolicies reads and notes an item's resource policies, which are never copied.
func (s *store) readPolicies(ctx context.Context, it *item, action string, in input) error {
	var out struct {
		ResourcePolicy string
		Policies       []struct{ Policy string }
		NextToken      string
	}
	err := s.call(ctx, action, in, &out)
	if kmsclient.CauseOf(err) == kmsclient.AccessDenied {
		it.omit("any resource policy (no permission for %s)", action)
		it.hidesPolicies = true
		return nil
	}
	texts := []string{out.ResourcePolicy}
	for _, p := range out.Policies {
		texts = append(texts, p.Policy)
	}
	it.hidesPolicies = out.NextToken != ""
	for _, text := range texts {
		if p, err := parsePolicy(text); err == nil {
			it.policies = append(it.policies, p)
		} else if text != "" {
			it.hidesPolicies = true
		}
	}
	if it.mayHavePolicy() {
		it.omit("resource policy")
	}
	return err
}

func (it *item) mayHavePolicy() bool { return it.hidesPolicies || len(it.policies) > 0 }

// checkResourcePolicy refuses a value that a resource policy may deny to someone, until the target has a policy.
func (k *keyPlan) checkResourcePolicy(ctx context.Context, e *entry, from, to *item) error {
	if !from.hidesPolicies && !slices.ContainsFunc(from.policies, policy.restrictsUse) {
		return nil
	}
	if to != nil && len(to.policies) > 0 {
		namesSource := func(p policy) bool { return p.findAny(from.arn) != "" && p.findAny(to.arn) == "" }
		if slices.ContainsFunc(to.policies, namesSource) {
			return fmt.Errorf("the target's resource policy names the source's ARN: replace that with %s", to.arn)
		}
		for _, p := range to.policies {
			k.checkDenies(ctx, e, to.arn, p)
		}
		isStricter := func(p policy) bool { return k.lacksDeny(ctx, from.arn, p, to.policies...) }
		lacksDeny := slices.ContainsFunc(from.policies, isStricter)
		if lacksDeny {
			e.stricterPolicy = "its resource policy"
		}
		if !slices.ContainsFunc(to.policies, policy.restrictsUse) {
			e.remark("the target's resource policy has no Deny: compare it with the source's")
		} else if lacksDeny {
			e.remark("the target's resource policy lacks a Deny of the source's")
		}
		return nil
	}
	if to != nil && (to.deleted || to.hidesPolicies) {
		return errors.New("its resource policy may have a Deny, and the target is deleted or its policy is unreadable")
	}
	if err := k.adviseResourcePolicy(ctx, e, from, to); err != nil {
		return err
	}
	if from.hidesPolicies {
		return errors.New("its resource policy is unreadable and may have a Deny, and the target has no policy")
	}
	return errors.New("its resource policy has a Deny, and the target has no policy")
}

// adviseResourcePolicy gives the commands that create the target with a policy, and without the value.
func (k *keyPlan) adviseResourcePolicy(ctx context.Context, e *entry, from, to *item) error {
	if from.current().targetKey == pairToCreate {
		e.advise("To see how to create " + e.Target + " with its policy, run this command again once its key exists")
		return nil
	}
	purpose := "To give " + e.Target + " its policy"
	var commands []string
	if to == nil {
		purpose = "Create " + e.Target + " with its policy, and then copy that name alone, with the arguments --overwrite " + k.source.argumentsFor(e)
		commands = append(commands, k.placeholderCommand(e, from))
	}
	text := "POLICY"
	if from.hidesPolicies || len(from.policies) > 1 {
		purpose += ". Fill in POLICY from the source"
	} else if adapted, remarks, err := k.adaptResourcePolicy(ctx, e, from); err != nil {
		purpose += ". Fill in an adapted POLICY, because " + transfer.Summary(err)
	} else {
		text = adapted.text
		purpose = strings.TrimSuffix(purpose+"; "+remarks, "; ")
	}
	for _, remark := range k.doubtsAboutKeys(from.policies...).remarks("its policy") {
		purpose += "; " + remark
	}
	action, in := "secretsmanager:PutResourcePolicy", input{"SecretId": e.Target, "ResourcePolicy": text}
	if e.Kind == kindParameter {
		inTarget, err := k.target.anyARN(ctx, k.pairs.Target)
		if err != nil {
			return err
		}
		arn := fmt.Sprintf("arn:aws:ssm:%s:%s:parameter/%s", k.target.client.Region(), accountOf(inTarget), strings.TrimPrefix(e.Target, "/"))
		action, in = "ssm:PutResourcePolicy", input{"ResourceArn": arn, "Policy": text}
	}
	e.advise(purpose, append(commands, k.apiCommand(action, in))...)
	return nil
}

// adaptResourcePolicy returns the policy for a value's copy, and the remarks on it. It refuses one that may widen
// access, so that the printed command cannot be pasted as it is.
func (k *keyPlan) adaptResourcePolicy(ctx context.Context, e *entry, from *item) (p policy, remarks string, err error) {
	if err := k.checkPortable(ctx, from.arn, from.policies[0]); err != nil {
		return p, "", err
	}
	result := entry{SourceARN: from.arn}
	p, err = k.adapt(ctx, &result, from.policies[0])
	e.Remedies = append(e.Remedies, result.Remedies...)
	e.Replacements = result.Replacements
	if result.mayWiden {
		return p, "", errors.New(result.Reason)
	}
	return p, result.Reason, err
}

// placeholderCommand creates the target with the source's tags, on which other policies may depend.
func (k *keyPlan) placeholderCommand(e *entry, from *item) string {
	v := from.current()
	tags := append(slices.Clip(from.tags), e.origin)
	in := input{"Name": e.Target, "Tags": tags[:min(len(tags), maxTags)]}
	if e.Kind == kindSecret {
		in["Description"] = from.description
		setSecretKey(in, v)
		return k.apiCommand("secretsmanager:CreateSecret", in)
	}
	maps.Copy(in, input{"Type": v.typ, "Value": "not yet copied", "Tier": tierAdvanced, "Description": v.settings["Description"]})
	if v.isEncrypted() {
		in["KeyId"] = v.targetKey
	}
	return k.apiCommand("ssm:PutParameter", in)
}

func (k *keyPlan) apiCommand(action string, in input) string {
	request, _ := json.Marshal(in) // it has only strings
	return safetext.NewCommand("kmsd api", action, string(request)).Trusted(k.targetFlags).String()
}
