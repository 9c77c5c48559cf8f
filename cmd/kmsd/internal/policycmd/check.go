package policycmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/accesscmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/keyfile"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// Policy is "kmsd policy".
type Policy struct {
	Check policyCheckCmd `cmd:"" help:"Validate a policy file: report the line, element and reason of an error, and warn about unknown actions and condition keys, condition keys that kmsd never sets, and resources and statements without effect. The exit code is 0 if the policy is valid." example:"kmsd policy check key-policy.json"`

	Review policyReviewCmd `cmd:"" effect:"reads" help:"List the stored policies, grants and key stores that an upgrade to this release would refuse or restrict, condition keys that kmsd never sets, and statements of key policies without effect, in a running cluster or in a backup. The exit code is 0 with or without findings." example:"kmsd policy review --backup kmsd-2026-12-24.backup --recovery-identity recovery.txt"`

	Refresh accesscmd.PolicyRefresh `cmd:"" effect:"changes" help:"Give the account's applications and teams the policies of this release. It lists the actions that each gains, and asks. It skips a policy that was edited." example:"kmsd policy refresh --dry-run"`
}

type policyCheckCmd struct {
	Kind string `enum:"auto,key,identity,trust" default:"auto" help:"Policy type: key, identity (for a user, group or role) or trust (who may assume a role). With auto, the type is inferred from the policy's elements."`
	File string `arg:"" help:"The policy file, or - for standard input."`
	cli.Format
}

// policyCheckResult is what --json prints.
type policyCheckResult struct {
	Valid    bool     `json:"valid"`
	Kind     string   `json:"kind"`
	Error    string   `json:"error,omitempty"`
	Warnings []string `json:"warnings"`
}

// maxPolicyFile limits the size of the input, in bytes. It is far above the limit of any policy.
const maxPolicyFile = 1 << 20

// policyKinds maps the values of --kind to policy kinds.
var policyKinds = map[string]iam.Kind{"key": iam.KeyPolicy, "identity": iam.IdentityPolicy, "trust": iam.TrustPolicy}

// Run checks the file with the parser that the service uses.
func (c *policyCheckCmd) Run(ctx context.Context, std *cli.Streams) error {
	data, err := readPolicy(ctx, std, c.File)
	if err != nil {
		return err
	}
	whole, err := textfile.Text(data)
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	text := keyfile.Policy(whole)
	if text != whole {
		c.File = "the policy within " + c.File // lines are counted from its start
	}
	kind := c.Kind
	if kind == "auto" {
		kind = policyKindOf(text)
		if kind == "" {
			return &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("some statements have a Resource and others have none: specify the policy type with --kind")}
		}
	}
	warnings, err := c.check(text, policyKinds[kind])
	if c.JSON {
		out := policyCheckResult{Valid: err == nil, Kind: kind, Warnings: append([]string{}, warnings...)}
		if err != nil {
			out.Error = err.Error()
		}
		return errors.Join(err, std.JSON(out))
	}
	if err != nil {
		return err
	}
	err = std.Printf("%s is a valid %s policy\n", c.File, kind)
	for _, warning := range warnings {
		err = cmp.Or(err, std.Printf("Warning: %s\n", warning))
	}
	return err
}

// check returns the policy's error, or warnings about elements that are valid but probably unintended.
func (c *policyCheckCmd) check(text string, kind iam.Kind) (warnings []string, err error) {
	ofKey := kind == iam.KeyPolicy && c.isOfKey(text)
	fault := iam.Diagnose(text, kind)
	if fault == nil && ofKey {
		fault = iam.CheckKeyConditions(text, "")
	}
	if fault != nil {
		return nil, errors.New(c.at(text, fault.Offset) + safetext.Line(describeSyntaxError(text, fault)))
	}
	if i := strings.IndexFunc(text, isInvisible); i >= 0 {
		char, _ := utf8.DecodeRuneInString(text[i:])
		return nil, errors.New(c.at(text, i) + textfile.Name(char) + " appears in a string, which therefore matches nothing")
	}
	warnings = c.nameWarnings(text, kind)
	if ofKey {
		return append(warnings, c.noEffectWarnings(text)...), nil
	}
	warnings = append(warnings, c.resourceWarnings(text)...)
	if kind == iam.TrustPolicy {
		policy, err := iam.Parse(text, kind)
		if err != nil {
			return nil, err
		}
		for _, provider := range policy.Unbounded() {
			warnings = append(warnings, openTrustWarning(provider))
		}
	}
	return warnings, nil
}

// noEffectWarnings returns a warning for each statement of a key policy that can never apply.
func (c *policyCheckCmd) noEffectWarnings(text string) (warnings []string) {
	for _, f := range iam.KeyFindings(text, "") {
		from, _ := iam.StatementSpan(text, f.Statement-1)
		warnings = append(warnings, c.at(text, from)+f.Detail)
	}
	return warnings
}

// readPolicy reads a file, or standard input for "-".
func readPolicy(ctx context.Context, std *cli.Streams, path string) ([]byte, error) {
	return cli.Interruptible(ctx, func() ([]byte, error) {
		in, err := std.Open(path)
		if err != nil {
			return nil, err
		}
		defer in.Close()
		data, err := bounded.ReadAll(in, maxPolicyFile)
		if bounded.IsTooLong(err) {
			return nil, fmt.Errorf("%s is too large for a policy: %w", path, err)
		}
		return data, err
	})
}

// at returns a message prefix with the file name, line and column of an offset.
func (c *policyCheckCmd) at(text string, offset int) string {
	line, column := textfile.Position(text, offset)
	return fmt.Sprintf("%s, line %d, column %d: ", c.File, line, column)
}

// describeSyntaxError describes the error, including the message that a client would receive.
func describeSyntaxError(text string, f *iam.Fault) string {
	answer := f.Refusal.Message
	switch {
	case f.Element == "" && f.Reason == "":
		return textfile.Unexpected(strings.TrimRight(text, " \t\r\n"), f.Offset) + " (" + answer + ")"
	case f.Reason == "":
		return f.Element + ": " + answer
	case f.Element == "":
		return f.Reason + " (" + answer + ")"
	}
	return f.Element + ": " + f.Reason + " (" + answer + ")"
}

// isInvisible reports whether a character is invisible, or looks like an ASCII space without being
// one.
func isInvisible(r rune) bool {
	return r == '\u00a0' || r == '\u202f' || r == '\u200b' || r == '\ufeff'
}

// policyKindOf infers the kind of a policy: only identity policies have no Principal, and only
// trust policies have no Resource. It returns "" if the statements contradict each other.
func policyKindOf(text string) string {
	var d struct{ Statement json.RawMessage }
	var list []map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &d) != nil {
		return "key" // the error is the same for every kind
	}
	if json.Unmarshal(d.Statement, &list) != nil {
		list = make([]map[string]json.RawMessage, 1)
		_ = json.Unmarshal(d.Statement, &list[0]) // on failure it counts as an identity policy, whose parser reports the error
	}
	has := func(name string) (n int) {
		for _, s := range list {
			if s[name] != nil || s["Not"+name] != nil {
				n++
			}
		}
		return n
	}
	switch principals, resources := has("Principal"), has("Resource"); {
	case principals == 0:
		return "identity"
	case slices.ContainsFunc(iam.Mentions(text), isActionOnKeys):
		return "key"
	case resources == 0:
		return "trust"
	case resources == len(list):
		return "key"
	}
	return ""
}
