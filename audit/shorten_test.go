package audit_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func digestOf(text string) string {
	return fmt.Sprintf("sha256:%x length:%d", sha256.Sum256([]byte(text)), len(text))
}

func decoded(t *testing.T, r *audit.Record) (members map[string]any) {
	t.Helper()
	if err := json.Unmarshal(r.AppendJSON(nil), &members); err != nil {
		t.Fatal(err)
	}
	return members
}

// Padding replaces the padded value by its digest and nothing else, in every object, and also in a
// record that has traveled in a command.
func TestPaddingHidesNoNames(t *testing.T) {
	t.Parallel()
	spaces, escaped := strings.Repeat(" ", 103_000), strings.Repeat("\x7f", 17_500)
	many := slices.Repeat([]string{"abcdefg"}, 11_000)
	var p audit.Params
	p.String("policyDocument", spaces)
	p.Object("role", func(p *audit.Params) {
		p.String("trust", escaped)
		p.String("roleName", "App")
	})
	p.Strings("keys", many)
	p.Strings("few", []string{"a", spaces})
	p.Int("days", 7)
	p.String("userName", "bob")
	want := map[string]any{
		"policyDocument": digestOf(spaces), "role": map[string]any{"trust": digestOf(escaped), "roleName": "App"},
		"keys": digestOf(`["` + strings.Join(many, `","`) + `"]`), "few": []any{"a", digestOf(spaces)}, "days": 7.0, "userName": "bob",
	}
	r := newRecord("PutUserPolicy")
	r.RequestParameters, r.ResponseElements, r.Additional, r.Details, r.ServiceEvent = p, p, p, p, true
	for _, r := range []*audit.Record{r, trip(t, r)} {
		got := decoded(t, r)
		for _, name := range []string{"requestParameters", "responseElements", "additionalEventData", "serviceEventDetails"} {
			if diff := cmp.Diff(got[name], want); diff != "" {
				t.Errorf("%s: -got +want:\n%.2000s", name, diff)
			}
		}
	}
}

func TestObjectBounds(t *testing.T) {
	t.Parallel()
	denied := &awstypes.Error{Code: awstypes.CodeAccessDenied}
	for _, c := range []struct {
		size    int // of the object: {"policy":"…"} has 13 bytes besides the policy
		refusal *awstypes.Error
		kept    bool
	}{{102400, nil, true}, {102401, nil, false}, {4096, denied, true}, {4097, denied, false}} {
		policy := strings.Repeat("x", c.size-13)
		r := newRecord("CreateKey")
		r.RequestParameters, r.Err = audit.Params{}, c.refusal
		r.RequestParameters.String("policy", policy)
		if !c.kept {
			policy = digestOf(policy)
		}
		if got := decoded(t, r)["requestParameters"].(map[string]any)["policy"]; got != policy {
			t.Errorf("%d bytes, %v: got %.100s", c.size, c.refusal, got)
		}
	}
}

// Whatever the shape of an object, the result is JSON within the limit.
func FuzzShortened(f *testing.F) {
	f.Add("x", uint8(200), uint8(200), uint8(1))
	f.Add("\x7f\"\xff", uint8(9), uint8(100), uint8(7))
	f.Add("", uint8(255), uint8(0), uint8(0))
	f.Add("0123456789", uint8(4), uint8(30), uint8(2))
	f.Fuzz(func(t *testing.T, text string, members, repeat, depth uint8) {
		text = text[:min(len(text), 16)]
		var p audit.Params
		var fill func(p *audit.Params, depth uint8)
		fill = func(p *audit.Params, depth uint8) {
			for i := range members {
				p.String(fmt.Sprint(text, i), strings.Repeat(text, int(repeat)))
			}
			if depth > 0 {
				p.Objects("nested", 1, func(_ int, p *audit.Params) { fill(p, depth-1) })
			}
		}
		fill(&p, depth%8)
		var got json.RawMessage
		short := p.Shortened(1024)
		if err := short.Unmarshal(&got); err != nil || len(got) > 1024 || short.Empty() != p.Empty() {
			t.Errorf("%d bytes, %v", len(got), err)
		}
	})
}
