package migratecmd

import (
	"slices"
	"strings"
	"testing"
)

// FuzzReplace checks that the edit of a policy's text changes exactly the mentions in its parsed form.
func FuzzReplace(f *testing.F) {
	const role, application = "arn:aws:iam::1:role/a", "arn:aws:iam::1:user/kmsd-app/a"
	for _, seed := range []string{
		`{"Statement": {"Sid": "ROLE", "Principal": {"AWS": ["ROLE", "*"]}, "Resource": "ROLE"}}`,
		`{"statement": [{"NotPrincipal" : { "AWS" : "arn:aws:iam::1:role\/\u0061" }}, 1e999, null]} more`,
		`{"Statement": [{"Condition": {"ArnNotLike": {"aws:principalarn": ["\"", "ROLE"], "kms:EncryptionContext:a": "ROLE"}}}]}`,
	} {
		f.Add(strings.ReplaceAll(seed, "ROLE", role))
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parsePolicy(text)
		if err != nil {
			return
		}
		got := p.replace(map[string]string{role: application})
		for _, s := range p.statements {
			for path, values := range s {
				namesPrincipals, _ := classifyPath(path)
				for i := range values {
					if namesPrincipals && values[i] == role {
						values[i] = application
					}
				}
				slices.Sort(values)
			}
		}
		if !slices.EqualFunc(got.statements, p.statements, statement.equal) {
			t.Errorf("got %v, want %v", got.statements, p.statements)
		}
	})
}
