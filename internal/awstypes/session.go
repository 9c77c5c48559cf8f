package awstypes

import (
	"fmt"
	"io"
	"log/slog"
)

// SessionToken is the token of temporary credentials. It is a secret, so every way of printing it
// redacts it.
type SessionToken string

func (t SessionToken) shown() string {
	if t == "" {
		return ""
	}
	return "<session token>"
}

// String returns a placeholder, or "" for an empty token.
func (t SessionToken) String() string { return t.shown() }

// Format prints the same as String for every verb.
func (t SessionToken) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, t.shown()) }

// MarshalText returns the same as String.
func (t SessionToken) MarshalText() ([]byte, error) { return []byte(t.shown()), nil }

// LogValue returns the same as String.
func (t SessionToken) LogValue() slog.Value { return slog.StringValue(t.shown()) }

// Session holds the attributes of temporary credentials other than the principal.
type Session struct {
	Issued int64 // milliseconds since 1970
	// Policies are the texts of inline session policies. PolicyARNs are managed policies used as
	// session policies.
	Policies, PolicyARNs []string
	// Scopes are the texts of the scope-down policies. Each of them must allow a request (AWS STS:
	// GetScopedCredentials).
	Scopes []string
	// Tags are the session tags.
	Tags []SessionTag
	// SourceIdentity identifies the person or application behind the session, if it was set.
	SourceIdentity string
	// IssuerID and IssuerARN are the unique ID and the ARN of the user or root user who created a
	// federated user's session. They are empty for other sessions.
	IssuerID, IssuerARN string
	// From lists the other accounts whose principals assumed roles in the chain that led to this
	// session.
	From []string
	// Console is set for a session that began with a sign-in link of the web console.
	Console bool
	// StandsFor is the long-term access key whose rights a console session has. It is empty if the
	// link was created with temporary credentials.
	StandsFor string
	// Stale is set if the session, or one that it descends from, was issued by a node that was cut off.
	Stale bool
}

// SessionTag is a tag of a session.
type SessionTag struct {
	_          struct{} `cbor:",toarray"`
	Key, Value string
	// Transitive is set if sessions chained from this one inherit the tag.
	Transitive bool
}
