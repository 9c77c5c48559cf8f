package commandtest

import (
	"encoding/json"
	"strings"
	"time"
)

// ownerTag is the Tags member of a call that names a prefix.
func ownerTag(prefix string) []appInput {
	return []appInput{{"TagKey": "kmsd:prefix", "TagValue": prefix}}
}

// ownersOf makes the team "shop" own a prefix. It returns the credentials of a local member and of one who uses single sign-on.
func (s *appSite) ownersOf(prefix string) []result {
	s.t.Helper()
	s.useIssuer(firstIssuer)
	s.kmsd(0, "team create shop --own "+prefix+" --group shop")
	return []result{s.kmsd(0, "user create bob --team shop"), s.signIn("carol", map[string]any{"groups": []string{"shop"}})}
}

// createdKey runs kmsd key create, and returns the ARN.
func (s *appSite) createdKey(name string) string {
	s.t.Helper()
	var out struct{ ARN string }
	mustWork(s.t, json.Unmarshal([]byte(s.line(0, "", "key create "+name+" --json").out), &out))
	return out.ARN
}

// keyPolicyFor returns a key policy that gives everything to some principals.
func keyPolicyFor(principals ...string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["` + strings.Join(principals, `","`) +
		`"]},"Action":"kms:*","Resource":"*"}]}`
}

// canEncrypt reports whether a credential can use a key.
func (s *appSite) canEncrypt(credential result, key string) (ok bool) {
	s.as(credential, func() {
		ok = s.api().Call(s.t.Context(), "kms:Encrypt", appInput{"KeyId": key, "Plaintext": "eA=="}, nil) == nil
	})
	return ok
}

// wantRefused is wantDenied within the request quotas. It also accepts the refusal of a key policy.
func (s *appSite) wantRefused(action string, in appInput) {
	s.t.Helper()
	time.Sleep(time.Second)
	err := s.api().Call(s.t.Context(), action, in, nil)
	if err == nil || !(strings.Contains(err.Error(), "no permission") || strings.Contains(err.Error(), "will not allow you to update")) {
		s.t.Errorf("%s %v: got %v, want a refusal", action, in, err)
	}
}
