package adminapi_test

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// BenchmarkAllowed lists who may use a key in an account of 10,000 users or roles, over all pages.
func BenchmarkAllowed(b *testing.B) {
	spareOne := keyStatement("Deny", "*", "kms:Decrypt", `{"StringNotLike":{"aws:userid":["AROAEXAMPLEEXAMPLE234:*","`+testkit.Account+`"]}}`)
	b.Run("users", func(b *testing.B) { benchmarkAllowed(b, fsm.KindUser) })
	b.Run("roles", func(b *testing.B) { benchmarkAllowed(b, fsm.KindRole) })
	b.Run("roles denied by ID", func(b *testing.B) { benchmarkAllowed(b, fsm.KindRole, spareOne) })
}

func benchmarkAllowed(b *testing.B, kind fsm.IdentityKind, statements ...string) {
	s := testkit.Start(b)
	for i := range 10_000 {
		s.NewIdentity(b, kind, testkit.Account, fmt.Sprintf("u%05d", i))
	}
	policy := policyOf(append(statements, keyStatement("Allow", testkit.Account, "kms:*", ""))...)
	key := s.Must(b, "CreateKey", obj{"Policy": policy})["KeyMetadata"].(obj)["Arn"].(string)
	for b.Loop() {
		marker := obj{}
		for marker != nil {
			a := s.Admin(b, testkit.Root, "ExplainAllowed", questionWith("", "kms:Decrypt", key, marker))
			next, more := a.Body["nextMarker"]
			if marker = nil; more {
				marker = obj{"marker": next}
			}
		}
	}
}
