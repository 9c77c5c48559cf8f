package awstypes_test

import (
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestAmbiguousProviderKeys(t *testing.T) {
	t.Parallel()
	others := []string{"h", "h:8443", "h/x", "h/X", "h/y"}
	for _, tt := range []struct {
		url, key string
		want     bool
	}{
		{"h", "h:sub", false}, {"h", "h:cognito:groups", false}, {"h:8443", "h:8443:sub", false}, {"h/y", "h/y:sub", false},
		{"h", "h:8443:sub", true}, {"h/x", "h/x:sub", true}, {"h/X", "h/x:sub", true},
		{"aws", "aws:sourceip", true}, {"STS", "sts:externalid", true}, {"saml", "saml:sub", true},
	} {
		w := awstypes.WebIdentity{Provider: "arn:aws:iam::111122223333:oidc-provider/" + tt.url}
		if got := w.Ambiguous(tt.key, others); got != tt.want {
			t.Errorf("%s for %s: got %t, want %t", tt.key, tt.url, got, tt.want)
		}
	}
}
