package iamapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/service/iamapi"
	iamwire "github.com/kmsd/kmsd/wire/iam"
	wire "github.com/kmsd/kmsd/wire/sts"
)

// stsActions maps each STS operation to the permission that it needs from an identity policy, if
// any. None of the operations writes.
var stsActions = map[string]string{"GetCallerIdentity": "", "AssumeRole": "", "AssumeRoleWithWebIdentity": "", "GetSessionToken": "", "GetScopedCredentials": "sts:GetScopedCredentials", "GetAccessKeyInfo": "sts:GetAccessKeyInfo",
	"AssumeRoleWithSAML": "", "GetWebIdentityToken": "sts:GetWebIdentityToken", "GetFederationToken": "sts:GetFederationToken", "DecodeAuthorizationMessage": "sts:DecodeAuthorizationMessage"}

func TestSTSRows(t *testing.T) {
	t.Parallel()
	var names []string
	for _, r := range iamapi.Operations(iamapi.Config{}) {
		if r.Service != "sts" {
			continue
		}
		names = append(names, r.Name)
		if _, ok := wire.Lookup(r.Name); !ok {
			t.Errorf("the model has no operation %s", r.Name)
		}
		if actions := strings.Join(r.Actions(), " "); r.Write || actions != stsActions[r.Name] {
			t.Errorf("%s: write %t, actions %q, want %q", r.Name, r.Write, actions, stsActions[r.Name])
		}
	}
	if len(names) != len(stsActions) || !slices.Contains(names, "AssumeRole") {
		t.Errorf("operations %v", names)
	}
}

// Every operation of IAM needs the permission of its name, and only those that AWS
// calls reads leave the state unchanged.
func TestIAMRows(t *testing.T) {
	t.Parallel()
	for _, r := range iamapi.Operations(iamapi.Config{}) {
		if r.Service != "iam" {
			continue
		}
		if _, ok := iamwire.Lookup(r.Name); !ok {
			t.Errorf("the model has no operation %s", r.Name)
		}
		verbs := []string{"Get", "List", "Simulate", "Generate"}
		reads := slices.ContainsFunc(verbs, func(verb string) bool { return strings.HasPrefix(r.Name, verb) })
		if actions := strings.Join(r.Actions(), " "); r.Write == reads || actions != "iam:"+r.Name || r.Open {
			t.Errorf("%s: write %t, actions %q", r.Name, r.Write, actions)
		}
		if strings.HasPrefix(r.Name, "Create") && !r.Once {
			t.Errorf("%s would create twice", r.Name)
		}
	}
}
