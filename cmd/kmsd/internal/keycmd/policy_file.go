package keycmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/keyfile"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/text/textfile"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// maxPolicyFile limits a policy's file. It leaves room for the largest policy with indentation, in UTF-16.
	maxPolicyFile = 1 << 20
	// maxFormattedPolicy is the size above which a policy is saved without white space. That counts toward the
	// limit of 32 KiB, and would leave no room for shares.
	maxFormattedPolicy = 16 << 10
)

// A policyFile is a key policy that is about to be saved.
type policyFile struct {
	name, text string
	// rewritten is set if positions in text are not those in the file.
	rewritten bool
}

func readPolicyFile(ctx context.Context, std *cli.Streams, path string) (*policyFile, error) {
	data, err := std.ReadFile(ctx, path, maxPolicyFile)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Text(data)
	if err != nil {
		return nil, cli.Usagef("%s: %v", path, err)
	}
	f := &policyFile{name: path, text: text}
	if inner := keyfile.Policy(f.text); inner != f.text {
		f = &policyFile{name: path, text: inner, rewritten: true}
	}
	if len(f.text) <= maxFormattedPolicy {
		return f, nil
	}
	if offset, found := textfile.JSONError(f.text); found { // the server might only call it too large
		line, column := textfile.Position(f.text, offset)
		return nil, refusef("%s, line %d, column %d: %s", path, line, column, textfile.Unexpected(f.text, offset))
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, []byte(f.text))
	return &policyFile{name: path, text: compact.String(), rewritten: true}, err
}

// check has the server validate the policy. It drops deleted principals from the text, since they would block every edit.
func (f *policyFile) check(ctx context.Context, k *key, allowNoEffect bool) (*policyChange, error) {
	change := &policyChange{ARN: k.ARN, Dropped: []string{}, Warnings: []string{}}
	out, err := k.checkPolicy(ctx, f.text)
	if err == nil && out.WithoutDeleted != "" {
		change.Dropped = out.Deleted
		f.text = out.WithoutDeleted
		f.rewritten = true
		out, err = k.checkPolicy(ctx, f.text)
	}
	if err != nil {
		return nil, err
	}
	var problems []string
	for _, p := range out.Problems {
		problems = append(problems, f.describe(p))
	}
	if !out.Valid {
		return nil, refusef("the policy was not saved\n%s", strings.Join(problems, "\n"))
	}
	ineffective := slices.ContainsFunc(out.Problems, func(p admin.PolicyProblem) bool { return p.Code == admin.ProblemIneffectiveDeny })
	if ineffective && !allowNoEffect {
		return nil, refusef("the policy was not saved\n%s\nCorrect the Deny, or pass --allow-no-effect to save it as it is", strings.Join(problems, "\n"))
	}
	change.Access = out.Access
	change.Warnings = append(change.Warnings, problems...)
	return change, nil
}

func (k *key) checkPolicy(ctx context.Context, text string) (*admin.CheckKeyPolicyResponse, error) {
	return k.client.Do(ctx, admin.CheckKeyPolicy, &admin.CheckKeyPolicyRequest{KeyID: &k.ARN, Policy: text})
}

func (f *policyFile) describe(p admin.PolicyProblem) string {
	place := f.name
	if p.Start != nil && !f.rewritten {
		place += fmt.Sprintf(", line %d, column %d", p.Start.Line, p.Start.Column)
	}
	if p.Element != "" {
		place += ": " + p.Element
	}
	if p.Reason != "" {
		p.Message = p.Reason + " (" + p.Message + ")"
	}
	return safetext.Line(place + ": " + p.Message)
}
