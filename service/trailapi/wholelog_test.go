package trailapi_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestWholeLogIsSearchedOnlyForAPerson(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	bob, _ := s.NewUser(t, testkit.Account, "bob", allowing(`"kms:CreateKey"`))
	s.Do(t, bob, "CreateKey", testkit.JSON{})
	s.Advance(100 * 24 * time.Hour)
	wantFound(t, s, testkit.Root, `"user":"bob"`, "")
	wantFound(t, s, testkit.Root, `"user":"bob","wholeLog":true`, "CreateKey")
	wantFound(t, s, testkit.Root, `"wholeLog":true`, "ValidationException")
}
