package webidentity

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// algorithms lists the accepted signature algorithms: those that AWS accepts, and those that other
// providers use. It excludes shared-secret algorithms and "none".
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Token is a parsed token that has not been verified.
type Token struct {
	// Issuer is the unverified iss claim, including the URL scheme.
	Issuer string

	signed *jose.JSONWebSignature
	claims map[string]any
}

const (
	// maxHeader limits a token's encoded header. A deeply nested header takes milliseconds to
	// parse, and anyone can send one.
	maxHeader = 4096
	// maxIssuer limits the issuer URL, which errors quote. Accounts cannot register a longer one
	// (AWS IAM: CreateOpenIDConnectProvider).
	maxIssuer = 263
)

// Parse reads a token in JWS Compact Serialization. Errors: InvalidIdentityToken.
func Parse(text string) (*Token, error) {
	if strings.IndexByte(text, '.') > maxHeader {
		return nil, errForm
	}
	signed, err := jose.ParseSignedCompact(text, algorithms)
	if unexpected, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok && unexpected.Got == "none" {
		return nil, invalid("We don't accept unsigned JWTs")
	}
	if err != nil {
		return nil, errForm
	}
	t := &Token{signed: signed}
	// This decoder rejects duplicate names, because parsers disagree on which value wins.
	d := json.NewDecoder(bytes.NewReader(signed.UnsafePayloadWithoutVerification()))
	d.SetNumberType(json.UnmarshalJSONNumber)
	if err := d.Decode(&t.claims); err != nil || t.claims == nil {
		return nil, errForm
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, errForm
	}
	t.Issuer = t.text("iss")
	if t.Issuer == "" {
		return nil, missing("iss")
	}
	if len(t.Issuer) > maxIssuer {
		return nil, invalid("Invalid value of claim: iss")
	}
	return t, nil
}

func invalid(message string) error {
	return &awstypes.Error{Code: awstypes.CodeInvalidIdentityToken, Message: message}
}

func missing(claim string) error { return invalid("Missing a required claim: " + claim) }

const noKey = "Couldn't retrieve verification key from your identity provider,  please reference AssumeRoleWithWebIdentity documentation for requirements"

var (
	errForm  = invalid("The ID Token provided is not a valid JWT. (You may see this error if you sent an Access Token)")
	errNoKey = invalid(noKey)
	// errAddress omits the address, so that the caller learns nothing about the operator's
	// networks.
	errAddress   = invalid(noKey + ". The provider's address is not allowed: the operator of kmsd can allow its network with --oidc-networks")
	errAudience  = invalid("Incorrect token audience")
	errAudiences = invalid("Token audience contains more than one audience while authorized party is not present")
)

// text returns a string claim, or "" for any other type.
func (t *Token) text(claim string) string {
	s, _ := t.claims[claim].(string)
	return s
}

// textOrNumber returns a claim that is a string or a number as it is written, and "" for any other.
func textOrNumber(claim any) string {
	if number, ok := claim.(json.Number); ok {
		return number.String()
	}
	text, _ := claim.(string)
	return text
}

// seconds returns a claim that is a time: a whole number, which may be written as a string.
func (t *Token) seconds(claim string) (int64, error) {
	value, ok := t.claims[claim]
	if !ok {
		return 0, missing(claim)
	}
	n, err := strconv.ParseInt(textOrNumber(value), 10, 64)
	if err != nil || n < 0 {
		return 0, invalid("Invalid value of claim: " + claim)
	}
	return n, nil
}

// leeway is how far the provider's clock may differ from ours (AWS IAM: "OIDC federation").
const leeway = 5 * time.Minute

// checkTimes rejects a token that has expired or is not valid yet.
func (t *Token) checkTimes(now time.Time) error {
	expires, err := t.seconds("exp")
	if err != nil {
		return err
	}
	if now.Add(-leeway).Unix() >= expires {
		message := fmt.Sprintf("Token expired: current date/time %d must be before the expiration date/time %d", now.Unix(), expires)
		return &awstypes.Error{Code: awstypes.CodeExpiredToken, Message: message}
	}
	for _, claim := range []string{"iat", "nbf"} {
		since, err := t.seconds(claim)
		switch {
		case claim == "nbf" && t.claims[claim] == nil:
		case err != nil:
			return err
		case since > now.Add(leeway).Unix():
			return invalid(fmt.Sprintf("Token is not valid yet: current date/time %d is before %s %d", now.Unix(), claim, since))
		}
	}
	return nil
}

// audience returns the client id that the token is for: azp if it has that claim, and else its only aud (AWS IAM:
// "IAM and AWS STS condition context keys").
func (t *Token) audience() (string, error) {
	all, _ := stringList(t.claims["aud"])
	azp, _ := t.claims["azp"].(string)
	switch {
	case len(all) == 0, azp == "" && t.claims["azp"] != nil:
		return "", errAudience
	case azp != "":
		return azp, nil
	case len(all) > 1:
		return "", errAudiences
	}
	return all[0], nil
}

// stringList returns a claim that is a string or a list of strings. It returns false for other
// types.
func stringList(claim any) ([]string, bool) {
	switch v := claim.(type) {
	case string:
		return []string{v}, true
	case []any:
		out := make([]string, len(v))
		for i := range v {
			var ok bool
			out[i], ok = v[i].(string)
			if !ok {
				return nil, false
			}
		}
		return out, true
	}
	return nil, false
}

// keyID returns the token's kid header, or "" if it has none.
func (t *Token) keyID() string { return t.signed.Signatures[0].Protected.KeyID }

func (t *Token) algorithm() string { return t.signed.Signatures[0].Protected.Algorithm }

// url returns an issuer without its scheme, as accounts name it, and whether the scheme is HTTPS.
func url(issuer string) (url string, secure bool) {
	if rest, ok := strings.CutPrefix(issuer, "https://"); ok {
		return rest, true
	}
	return strings.TrimPrefix(issuer, "http://"), false
}
