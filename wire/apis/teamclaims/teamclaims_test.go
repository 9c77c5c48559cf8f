package teamclaims_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

func TestClaims(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		claims         string
		isEmail, warns bool
	}{
		{"email EMAIL ema\u0130l", true, false},
		{"name Nickname UPN preferred_username emails profile.email cognito:username https://example.com/email", false, true},
		{"groups roles sub oid groups_direct realm_access.roles https://example.name/groups name.", false, false},
	} {
		for claim := range strings.FieldsSeq(tt.claims) {
			isEmail := teamclaims.IsEmail(claim)
			warning := teamclaims.Warning(claim)
			if isEmail != tt.isEmail || (warning != "") != tt.warns {
				t.Errorf("%s: IsEmail is %t, and the warning is %q", claim, isEmail, warning)
			}
		}
	}
}
