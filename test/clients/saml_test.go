package clients_test

import (
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/json"
	"math/big"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/samlidp"
)

// policyOf returns the first policy in a section of the federation page.
func policyOf(t *testing.T, heading string) *string {
	return &regexp.MustCompile(`(?s)policy-document '(.*?)'`).FindStringSubmatch(manual.Section(t, manual.Federation, heading))[1]
}

// TestSAMLAndIdentityTokens logs in by SAML, and proves that session to another service, with the
// policies of the manual.
func TestSAMLAndIdentityTokens(t *testing.T) {
	t.Parallel()
	ctx, name := t.Context(), aws.String("key-admin-by-saml")
	metadata := samlidp.Metadata(samlidp.One())
	metadata += strings.Repeat("\n", 128<<10-len(metadata)) // the longest must pass between nodes
	provider := got[iam.CreateSAMLProviderOutput](t)(iamAt(0).CreateSAMLProvider(ctx, &iam.CreateSAMLProviderInput{Name: aws.String("corp"), SAMLMetadataDocument: &metadata})).SAMLProviderArn
	got[iam.UpdateSAMLProviderOutput](t)(iamAt(1).UpdateSAMLProvider(ctx, &iam.UpdateSAMLProviderInput{SAMLProviderArn: provider, SAMLMetadataDocument: &metadata}))
	role := got[iam.CreateRoleOutput](t)(iamAt(1).CreateRole(ctx, &iam.CreateRoleInput{RoleName: name, AssumeRolePolicyDocument: policyOf(t, "SAML")})).Role.Arn
	got[iam.PutRolePolicyOutput](t)(iamAt(2).PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: name, PolicyName: name, PolicyDocument: policyOf(t, "Outbound identity tokens")}))
	logIn := func(by *samlidp.Provider) (*sts.AssumeRoleWithSAMLOutput, error) {
		response := by.Respond(samlidp.Assertion(time.Now(), "Role", *role+","+*provider, "RoleSessionName", "alice"))
		return stsAt(2, identityRegion, aws.AnonymousCredentials{}).AssumeRoleWithSAML(ctx, &sts.AssumeRoleWithSAMLInput{RoleArn: role, PrincipalArn: provider, SAMLAssertion: &response})
	}
	_, err := logIn(samlidp.Other())
	sdkError[*types.InvalidIdentityTokenException](t, err, "InvalidIdentityToken", "Response signature invalid")
	c := got[sts.AssumeRoleWithSAMLOutput](t)(logIn(samlidp.One())).Credentials
	got[iam.DeleteSAMLProviderOutput](t)(iamAt(0).DeleteSAMLProvider(ctx, &iam.DeleteSAMLProviderInput{SAMLProviderArn: provider}))

	session := stsAt(0, identityRegion, credentials.NewStaticCredentialsProvider(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken))
	ask := &sts.GetWebIdentityTokenInput{Audience: []string{"https://api.example.com"}, SigningAlgorithm: aws.String("RS256")}
	issuer := got[iam.EnableOutboundWebIdentityFederationOutput](t)(iamAt(1).EnableOutboundWebIdentityFederation(ctx, nil)).IssuerIdentifier
	token := got[sts.GetWebIdentityTokenOutput](t)(session.GetWebIdentityToken(ctx, ask)).WebIdentityToken
	got[iam.DisableOutboundWebIdentityFederationOutput](t)(iamAt(2).DisableOutboundWebIdentityFederation(ctx, nil))
	if claims := verifyToken(t, *issuer, *token); claims["iss"] != *issuer || claims["sub"] != *role {
		t.Errorf("got %v", claims)
	}
	_, err = session.GetWebIdentityToken(ctx, ask)
	sdkError[*types.OutboundWebIdentityFederationDisabledException](t, err, "OutboundWebIdentityFederationDisabledException", "OutboundWebIdentityFederation is disabled.")
}

// verifyToken verifies a token as a service would that only knows the issuer (OpenID Connect
// Discovery, section 4).
func verifyToken(t *testing.T, issuer, token string) (claims object) {
	t.Helper()
	var found struct {
		URI  string `json:"jwks_uri"`
		Keys []struct{ Kty, N string }
	}
	fetch := func(url string) {
		resp := got[http.Response](t)(http.Get(url))
		defer resp.Body.Close()
		if err := json.NewDecoder(resp.Body).Decode(&found); err != nil || resp.Header.Get("Content-Type") != "application/json" {
			t.Fatalf("%s: %s, %v, %v", url, resp.Status, resp.Header, err)
		}
	}
	fetch(issuer + "/.well-known/openid-configuration")
	fetch(found.URI)
	parts := strings.Split(token, ".")
	digest := sha256.Sum256([]byte(parts[0] + "." + parts[1]))
	for _, key := range found.Keys {
		public := &rsa.PublicKey{N: new(big.Int).SetBytes(tokenPart(t, key.N)), E: 65537}
		if key.Kty == "RSA" && rsa.VerifyPKCS1v15(public, crypto.SHA256, digest[:], tokenPart(t, parts[2])) == nil && json.Unmarshal(tokenPart(t, parts[1]), &claims) == nil {
			return claims
		}
	}
	return nil
}
