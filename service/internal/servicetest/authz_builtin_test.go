package servicetest_test

import (
	"encoding/base64"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// TestServiceRolesCannotOpenBuiltInCiphertexts gives a service role named ssm every permission that a
// key policy can give it.
func TestServiceRolesCannotOpenBuiltInCiphertexts(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"managed key made for the role", "managed key made for the built-in service", "customer key"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s := newSealer(t, testkit.Start(t))
			role := s.NewServiceRole(t, "ssm", widgetPolicy(`{"Effect":"Allow","Action":"kms:*","Resource":"*"}`))
			asService := s.Session(t, role, "kmsd:account="+testkit.Account)
			key := "alias/aws/ssm"
			switch kind {
			case "customer key":
				key = s.keyAllowing(`{"Effect":"Allow","Principal":{"Service":"ssm.amazonaws.com"},"Action":"kms:*","Resource":"*"}`)
			case "managed key made for the built-in service":
				s.seal(testkit.Root, "")
			}
			made := s.MustAs(t, asService, "Encrypt", testkit.JSON{"KeyId": key, "Plaintext": []byte(sealedValue), "EncryptionContext": sealContext})
			own := must[[]byte](t)(base64.StdEncoding.DecodeString(made["CiphertextBlob"].(string)))
			builtIn, arn := s.seal(testkit.Root, key)
			s.wantOpen(testkit.Root, builtIn, "")
			wantCode(t, s.decrypt(asService, own), "")

			grantee := s.user("grantee")
			s.MustAs(t, asService, "CreateGrant", testkit.JSON{
				"KeyId": arn, "GranteePrincipal": "arn:aws:iam::" + testkit.Account + ":user/grantee", "Operations": []string{"Decrypt", "ReEncryptFrom", "ReEncryptTo"},
			})
			wantCode(t, s.decrypt(grantee, own), "")
			for _, who := range []testkit.Caller{asService, s.Session(t, role), grantee} {
				s.wantClosed(who, builtIn, arn)
			}
			wantCode(t, s.decrypt(asService, slices.Concat(own[:1], builtIn[1:])), awstypes.CodeInvalidCiphertext)

			s.wantOpen(testkit.Root, own, awstypes.CodeInvalidCiphertext)
			s.wantOpen(testkit.Root, slices.Concat(builtIn[:1], own[1:]), awstypes.CodeInvalidCiphertext)
		})
	}
}

// wantClosed checks that the caller can neither decrypt nor re-encrypt a blob.
func (s *sealer) wantClosed(who testkit.Caller, blob []byte, key string) {
	s.t.Helper()
	wantCode(s.t, s.decrypt(who, blob), awstypes.CodeAccessDenied)
	named := testkit.JSON{"CiphertextBlob": blob, "EncryptionContext": sealContext, "KeyId": key}
	wantCode(s.t, s.Call(s.t, who, "Decrypt", named), awstypes.CodeAccessDenied)
	moved := testkit.JSON{"CiphertextBlob": blob, "SourceEncryptionContext": sealContext, "DestinationKeyId": key}
	wantCode(s.t, s.Call(s.t, who, "ReEncrypt", moved), awstypes.CodeAccessDenied)
}

func TestGrantsAllowSubcallsOnlyOnCustomerKeys(t *testing.T) {
	t.Parallel()
	s := newSealer(t, testkit.Start(t))
	asService := s.Session(t, s.NewServiceRole(t, "ssm"), "kmsd:account="+testkit.Account)
	grant := func(by testkit.Caller, key, to string) {
		s.MustAs(t, by, "CreateGrant", testkit.JSON{"KeyId": key, "GranteePrincipal": to, "Operations": []string{"Decrypt"}})
	}
	blob, key := s.seal(testkit.Root, s.keyAllowing())
	grantee := s.user("grantee")
	grant(testkit.Root, key, "arn:aws:iam::"+testkit.Account+":user/grantee")
	s.wantOpen(grantee, blob, "")

	blob, key = s.seal(testkit.Root, "")
	grant(asService, key, awstypes.RootARN(testkit.OtherAccount))
	s.wantOpen(testkit.Other, blob, awstypes.CodeAccessDenied)
}
