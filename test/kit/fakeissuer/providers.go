package fakeissuer

import (
	_ "embed"
	"encoding/json"
	"strings"
	"testing"
)

// The table is JSON, so that the console's tests can read it too.
//
//go:embed providers.json
var providersJSON string

// A Provider describes how an identity provider, set up as the manual says, signs in one person.
// It is a model with invented values, not a recording.
type Provider struct {
	Name string
	// Sources document the habits that set this provider apart. They do not cover every field.
	Sources []string

	// Client is the console's client ID, and CLIClient that of kmsd login.
	Client, CLIClient string
	// SubjectType is "public", or "pairwise" if each client sees another subject.
	SubjectType string
	// Subjects has the claim sub for each client ID.
	Subjects map[string]string
	// Address is the email address by which an administrator knows the person.
	Address string
	// Claims are the ID token's other claims about the person.
	Claims map[string]any
	// GroupsClaim names the claim that contains Group.
	GroupsClaim, Group string

	// Scopes are those in the discovery document.
	Scopes []string
	// RefreshToken says when one is issued: "always", for the scope "offline_access", or only if that scope
	// comes with the prompt "consent".
	RefreshToken string
	// ConsentNeedsAdmin means that prompt=consent ends on a page that asks for an administrator's approval.
	ConsentNeedsAdmin bool
	// Revocation says what revoking a refresh token ends: that "token", or "all" of the person's tokens.
	// It is "none" if the provider has no revocation endpoint.
	Revocation string
}

// Providers returns the table of providers' habits.
func Providers(t testing.TB) (providers []Provider) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(providersJSON))
	decoder.DisallowUnknownFields()
	check(t, decoder.Decode(&providers))
	return providers
}
