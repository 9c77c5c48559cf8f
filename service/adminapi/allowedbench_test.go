package adminapi_test

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/test/testkit"
)

// BenchmarkAllowed lists who may use a key in an account of 10,000 users, over all pages.
func BenchmarkAllowed(b *testing.B) {
	s := testkit.Start(b)
	for i := range 10_000 {
		s.NewIdentity(b, fsm.KindUser, testkit.Account, fmt.Sprintf("u%05d", i))
	}
	key := testkit.ARN(s.NewKey(b))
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
