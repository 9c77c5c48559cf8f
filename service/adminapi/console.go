package adminapi

import (
	"context"
	"crypto/sha256"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	runtime "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// Both lifetimes begin when the link is created, and end no later than its creator's credentials.
const (
	linkLifetime    = 5 * time.Minute
	sessionLifetime = time.Hour
)

// linkRate limits the links that an account creates per second, because each one is a write that
// needs no permission.
const linkRate = 10

// errLink is the only refusal of a link, so that it reveals nothing about the link's creator.
var errLink = &awstypes.Error{
	Code:    awstypes.CodeInvalidIdentityToken,
	Message: "This sign-in link was already used, has expired or is not valid. Create another one with: kmsd console",
}

// consoleOps are the operations on the web console's sign-in links. A link needs no permission,
// because its session has only the rights of its creator.
func (a *api) consoleOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.CreateConsoleLinkRequest, wire.CreateConsoleLinkResponse]{
			Open: true, Rate: linkRate,
			Write: a.createConsoleLink, Repeat: repeatConsoleLink,
		}.Serve(wire.CreateConsoleLink),
		// This must not be declared as WritesOnce, which would give the credentials to a client that
		// repeats the call.
		service.Op[wire.ConsoleLoginRequest, wire.ConsoleLoginResponse]{
			Open:     true,
			Identify: identifyByLink, Write: a.consoleLogin,
		}.Serve(wire.ConsoleLogin),
	}
}

func (a *api) createConsoleLink(_ context.Context, r *service.Request, _ *wire.CreateConsoleLinkRequest) (fsm.Args, *wire.CreateConsoleLinkResponse, error) {
	session, err := consoleSession(r)
	if err != nil {
		return nil, nil, err
	}
	text, err := session.SealLink(a.keyring)
	if err != nil {
		return nil, nil, err
	}
	link := fsm.ConsoleLink{
		Hash: sha256.Sum256([]byte(text)), Owner: session.Subject,
		Expires: min(session.Expires, r.Now+linkLifetime.Milliseconds()),
	}
	r.Record.ResponseElements.Time("expires", link.Expires)
	recordCredentials(r, session)
	out := &wire.CreateConsoleLinkResponse{Token: runtime.SensitiveString(text), Expires: time.UnixMilli(link.Expires)}
	return fsm.CreateConsoleLink{Link: link}, out, nil
}

// consoleSession returns the token of a link's session: the caller's, with a new access key and a
// shorter life. The issue time is kept, so that a policy that revokes the caller's session also
// revokes this one.
func consoleSession(r *service.Request) (*service.Token, error) {
	t, err := callerToken(r)
	if err != nil {
		return nil, err
	}
	t.AccessKeyID, t.Secret = service.NewAccessKey("ASIA")
	t.Expires = min(t.Expires, r.Now+sessionLifetime.Milliseconds())
	t.Console, t.Padding = true, nil
	return t, nil
}

// callerToken returns the caller's session token, or one that stands in for its access key.
func callerToken(r *service.Request) (*service.Token, error) {
	p := &r.Principal
	if p.Session != nil {
		return r.Token()
	}
	return &service.Token{
		Type: p.Type, Account: p.Account, Subject: p.UniqueID, By: p.AccessKeyID, StandsIn: true,
		Issued: r.Now, Expires: r.Now + sessionLifetime.Milliseconds(), Epoch: r.View.Meta().SessionEpoch(),
		TimeRepaired: r.View.Meta().TimeRepaired,
	}, nil
}

// recordCredentials adds the session's access key ID to the record, which links the session's calls
// to the credential that created it.
func recordCredentials(r *service.Request, session *service.Token) {
	r.Record.ResponseElements.Object("credentials", func(p *audit.Params) {
		p.String("accessKeyId", session.AccessKeyID)
		p.Time("expiration", session.Expires)
	})
}

// repeatConsoleLink handles a forwarded call that is retried because the first response was lost
// between nodes. The link's token was lost with it.
func repeatConsoleLink(*service.Request, *fsm.IdempotencyRecord) (*wire.CreateConsoleLinkResponse, error) {
	return nil, &awstypes.Error{
		Code:    awstypes.CodeInternal,
		Message: "The sign-in link was created, but the response that contained it was lost. Create another one.",
	}
}

// identifyByLink returns the principal of an unused link. Refusing any other text costs one hash
// and one lookup.
func identifyByLink(_ context.Context, r *service.Request, in *wire.ConsoleLoginRequest) (awstypes.Principal, any, error) {
	link, ok := r.View.ConsoleLink(sha256.Sum256([]byte(in.Token)))
	if !ok || r.Now >= link.Expires || link.Expires > r.Now+sessionLifetime.Milliseconds() { // or its clock was ahead
		return awstypes.Principal{}, nil, errLink
	}
	_, principal, ok := r.OpenLink(string(in.Token))
	if !ok {
		return awstypes.Principal{}, nil, errLink
	}
	return principal, nil, nil
}

// consoleLogin uses up the link. It opens the link again, because it also answers a node that
// resends the call after the link's record is gone.
func (a *api) consoleLogin(_ context.Context, r *service.Request, in *wire.ConsoleLoginRequest) (fsm.Args, *wire.ConsoleLoginResponse, error) {
	session, principal, ok := r.OpenLink(string(in.Token))
	if !ok {
		return nil, nil, errLink
	}
	token, err := session.Seal(a.keyring)
	if err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("ConsoleLogin", "Success")
	recordCredentials(r, session)
	return fsm.UseConsoleLink{Hash: sha256.Sum256([]byte(in.Token))}, &wire.ConsoleLoginResponse{
		AccessKeyID: session.AccessKeyID, SecretAccessKey: runtime.SensitiveString(session.Secret),
		SessionToken: runtime.SensitiveString(token), Expiration: time.UnixMilli(session.Expires),
		ARN: principal.ARN, AccountID: principal.Account,
	}, nil
}
