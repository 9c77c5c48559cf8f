package service

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/policynames"
	wirekms "github.com/kmsd/kmsd/wire/kms"
)

// maxPolicyProblems bounds the errors, and each kind of warning, about one policy.
const maxPolicyProblems = 50

// CheckKeyPolicy validates a policy as PutKeyPolicy does for the call's first key, or as CreateKey
// does if the call names none. It moves the call to the pool for slow work.
func (r *Request) CheckKeyPolicy(ctx context.Context, text string, bypass bool) (*admin.CheckKeyPolicyResponse, error) {
	key, err := r.checkedKey()
	if err != nil {
		return nil, err
	}
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	c := &policyCheck{r: r, key: key, text: text, problems: []admin.PolicyProblem{}}
	var bound string
	if err = checkPolicyText(text); err == nil {
		bound, err = r.NewKeyPolicy(key, text, bypass)
	}
	if err != nil && !isRefusal(err) {
		return nil, err
	}
	if err != nil {
		c.locate(err)
	}
	c.warn()
	valid := err == nil
	if bound != "" { // also after a lockout, which can depend on a new key's tags
		c.warnOfNoEffect()
	}
	if valid {
		if err := c.warnOfHiddenKey(bound); err != nil {
			return nil, err
		}
	}
	return &admin.CheckKeyPolicyResponse{Valid: valid, Problems: c.problems}, nil
}

// CheckResourcePolicy finds the new Deny statements without effect in the policy of a secret or a parameter, and a
// lockout. It leaves validation to PutResourcePolicy. It moves the call to the pool for slow work.
func (r *Request) CheckResourcePolicy(ctx context.Context, arn, text, stored string) (*admin.CheckKeyPolicyResponse, error) {
	parts, _ := awstypes.ParseARN(arn)
	actions, ok := policyActions[parts.Service]
	if !ok {
		return nil, invalid("The value at 'resourceArn' is not the ARN of a secret or a parameter.")
	}
	if err := r.requirePossible(parts.Service+":PutResourcePolicy", arn); err != nil {
		return nil, err
	}
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	c := &policyCheck{r: r, text: text, problems: []admin.PolicyProblem{}}
	if len(text) <= iam.MaxKeyPolicy { // the work grows with the product of the sizes
		c.addFindings(admin.ProblemIneffectiveDeny, iam.IneffectiveDenies(text, stored, arn))
		c.warnOfUnknownARNs(iam.ResourcePolicy, stored)
		if err := c.warnOfLockout(arn, actions); err != nil {
			return nil, err
		}
	}
	return &admin.CheckKeyPolicyResponse{Valid: true, Problems: c.problems}, nil
}

// requirePossible returns the denial if no call by the caller would be allowed, whatever its parameters.
// For another account's resource it examines only the caller's own policies.
func (r *Request) requirePossible(action, resource string) error {
	decision, _, err := r.checkOwn(admin.AccessCheck{Action: action, Resource: &resource, New: new(isForeign(resource, r.Principal.Account))})
	if err == nil && decision == admin.DecisionDenied {
		return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "You are not authorized to perform: " + action + " on resource: " + resource}
	}
	return err
}

// checkedKey returns the key whose policy is checked. Without one it returns a key as CreateKey makes
// it by default, if the caller may be allowed that.
func (r *Request) checkedKey() (*Key, error) {
	if r.Principal.Service != nil { // in KMS, the session does not have its role's permissions
		return nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Services cannot check key policies."}
	}
	if key := &r.Keys[0]; key.Key != nil {
		return key, nil
	}
	const createKey = "kms:CreateKey"
	if decision, _, err := r.checkOwn(admin.AccessCheck{Action: createKey}); err != nil || decision == admin.DecisionDenied {
		return nil, errOr(err, r.require(createKey, "*"))
	}
	key := &fsm.Key{
		Account: r.Principal.Account, Region: r.Region, ID: NewUUID(), Created: r.Now, Spec: awstypes.SymmetricDefault,
		Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginKMS, Manager: awstypes.ManagerCustomer, State: awstypes.Enabled,
	}
	return &Key{Key: key, ARN: key.ARN(), NewTags: []fsm.Tag{}}, nil
}

// checkPolicyText applies the API model's constraints on a key policy.
func checkPolicyText(text string) error {
	body, err := json.Marshal(map[string]string{"KeyId": "any", "Policy": text})
	if err != nil {
		return err
	}
	return decodeError(new(wirekms.PutKeyPolicyRequest).Decode(body))
}

// policyCheck collects the problems of one policy.
type policyCheck struct {
	r        *Request
	key      *Key
	text     string
	problems []admin.PolicyProblem
}

// locate adds the error for which the policy is refused, with its position.
func (c *policyCheck) locate(err error) {
	e, _ := awstypes.AsError(err)
	problem := admin.PolicyProblem{Severity: admin.SeverityError, Code: e.Code, Message: e.Message}
	switch {
	case err == errLockedOut: // errors.Is compares only codes
		problem.Lockout = true
		c.problems = append(c.problems, problem)
	case e.Code == awstypes.CodeLimitExceeded, c.text == "":
		c.problems = append(c.problems, problem)
	case e.Code == awstypes.CodeValidation:
		at := max(0, strings.IndexFunc(c.text, func(r rune) bool { return r > 0xff || r < ' ' && !strings.ContainsRune("\t\n\r", r) }))
		problem.Message = "A key policy can contain only printable Latin-1 characters, tabs and line breaks."
		c.add(problem, at, c.characterEnd(at))
	default:
		c.locateFault(problem)
	}
}

func (c *policyCheck) locateFault(problem admin.PolicyProblem) {
	fault := iam.Diagnose(c.text, iam.KeyPolicy)
	if fault == nil {
		fault = c.r.checkKeyConditions(c.key, c.text)
	}
	switch {
	case fault == nil:
		c.locatePrincipals(problem)
	case !json.Valid([]byte(c.text)):
		c.add(problem, fault.Offset, c.characterEnd(fault.Offset))
	default:
		problem.Reason, problem.Element = fault.Reason, fault.Element
		c.add(problem, fault.Offset, c.tokenEnd(fault.Offset))
	}
}

// locatePrincipals adds an error for each principal that does not exist.
func (c *policyCheck) locatePrincipals(problem admin.PolicyProblem) {
	for _, m := range iam.PrincipalMentions(c.text) {
		if !KnownPrincipal(c.r.View, m.Name) && len(c.problems) < maxPolicyProblems {
			problem.Reason = "the principal " + m.Name + " does not exist"
			c.add(problem, m.Offset, c.tokenEnd(m.Offset))
		}
	}
	if len(c.problems) == 0 { // the policy is too large in its stored form
		c.problems = append(c.problems, problem)
	}
}

// warn adds a warning for each action and condition key that does not exist, or that is never set or never true.
func (c *policyCheck) warn() {
	if _, err := iam.Parse(c.text, iam.KeyPolicy); err != nil {
		return
	}
	names, warnings := policynames.NewChecker(c.r.service.knownActions()), 0
	for _, m := range iam.Mentions(c.text) {
		text := names.Warning(m.Name, m.IsAction)
		if text != "" {
			problem := admin.PolicyProblem{Severity: admin.SeverityWarning, Code: "UnknownName", Message: strings.Replace(text, "there", "There", 1)}
			if !m.IsAction && policynames.ValueWarning(m.Name) != "" {
				problem.Code = "NeverSet"
			}
			c.add(problem, m.Offset, c.tokenEnd(m.Offset))
			warnings++
		}
		if warnings == maxPolicyProblems {
			return
		}
	}
}

// warnOfNoEffect adds a warning for each statement of a well-formed policy that cannot have its written effect.
func (c *policyCheck) warnOfNoEffect() {
	stored := c.r.shownKeyPolicy(c.key)
	denies := iam.IneffectiveDenies(c.text, stored, c.key.ARN)
	c.addFindings(admin.ProblemIneffectiveDeny, denies)
	c.warnOfUnknownARNs(iam.KeyPolicy, stored)
	c.addFindings("NoEffect", slices.DeleteFunc(iam.KeyFindings(c.text, c.key.ARN), func(f iam.Finding) bool {
		return slices.ContainsFunc(denies, func(deny iam.Finding) bool { return deny.Statement == f.Statement })
	}))
}

// addFindings adds warnings about whole statements. They have their own bound, so that no other warnings hide them.
func (c *policyCheck) addFindings(code string, findings []iam.Finding) {
	for _, f := range findings[:min(len(findings), maxPolicyProblems)] {
		from, to := iam.StatementSpan(c.text, f.Statement-1)
		c.add(admin.PolicyProblem{Severity: admin.SeverityWarning, Code: code, Message: f.Detail}, from, to)
	}
}

// warnOfHiddenKey adds a warning if the policy, given in its stored form, would not let the caller describe the key.
func (c *policyCheck) warnOfHiddenKey(bound string) error {
	policy, err := iam.Parse(bound, iam.KeyPolicy)
	if err != nil {
		return err
	}
	refused, err := c.r.refusedUnder(policy, describeKey, c.key)
	if refused {
		c.problems = append(c.problems, admin.PolicyProblem{
			Severity: admin.SeverityWarning, Code: admin.ProblemCannotDescribe,
			Message: "You would lack kms:DescribeKey, without which neither the console nor kmsd key can open the key. Allow yourself that action.",
		})
	}
	return err
}

// add adds a problem in a range of bytes.
func (c *policyCheck) add(problem admin.PolicyProblem, from, to int) {
	problem.Start, problem.End = c.position(from), c.position(to)
	c.problems = append(c.problems, problem)
}

func (c *policyCheck) position(offset int) *admin.TextPosition {
	p := &admin.TextPosition{Line: 1, Column: 1}
	for _, r := range c.text[:offset] {
		p.Offset += utf16.RuneLen(r)
		p.Column += utf16.RuneLen(r)
		if r == '\n' {
			p.Line, p.Column = p.Line+1, 1
		}
	}
	return p
}

func (c *policyCheck) characterEnd(offset int) int {
	_, size := utf8.DecodeRuneInString(c.text[offset:])
	return offset + size
}

// tokenEnd returns the end of the JSON value, or of the member's name, that begins at an offset.
func (c *policyCheck) tokenEnd(offset int) int {
	d := json.NewDecoder(strings.NewReader(c.text[offset:]))
	if d.Decode(new(json.RawMessage)) != nil {
		return c.characterEnd(offset)
	}
	return offset + int(d.InputOffset())
}
