package ssmapi_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/wire/apis"
)

// FuzzRequests covers the parsers of names, paths, filters, tokens, patterns and policies. No input
// may cause a panic or an internal error, and no refusal may change a parameter.
func FuzzRequests(f *testing.F) {
	for i, call := range calls {
		f.Add(uint8(i), text(call.in))
	}
	f.Add(uint8(0), text(newString("q", "12", "AllowedPattern", `(?i)\d{1,3}|x`, "Tier", "Advanced", "Policies", policies(warnsBefore("1", "Days"), unchangedFor(2, "Hours")))))
	f.Add(uint8(2), text(obj{"Names": list{arnPrefix + "/p:live", "/aws/reference/secretsmanager/arn:a:b:c:d:e:f:g"}, "WithDecryption": true}))
	f.Add(uint8(5), text(with(filtered(filter("Path", "Recursive", "/a", "/"), filter("tag:a", "BeginsWith", "b")), "NextToken", "AAAA")))
	c := start(f)
	c.put("p", "v", "Tier", "Advanced", "Type", "SecureString", "Tags", tags("a", "b"))
	f.Fuzz(func(t *testing.T, op uint8, body string) {
		before := c.stored()
		a := c.Raw(t, c.who, "ssm", calls[int(op)%len(calls)].op, body)
		if a.Err != nil || a.Refusal != nil && slices.Contains([]string{"KMSInternalException", "InternalServerError"}, a.Refusal.Code) {
			t.Fatalf("got %v %v", a.Err, a.Refusal)
		}
		if a.Refusal != nil && !maps.Equal(c.stored(), before) {
			t.Errorf("%v changed a parameter", a.Refusal)
		}
	})
}

func TestEveryOperationHasACall(t *testing.T) {
	t.Parallel()
	same(t, list{len(calls), len(apis.SSM.Operations)}, list{19, 19})
}
