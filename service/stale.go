package service

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxStaleSession limits a session that a stale node issues, together with all that are chained from it.
// Such a session stays restricted after the outage, and SDKs replace a session only when it is about to expire.
const maxStaleSession = 4 * time.Minute

const cutOffText = "This node is cut off from its cluster"

var (
	errNeedsQuorum = &awstypes.Error{Code: awstypes.CodeServiceUnavailable, Message: cutOffText + ", and this call needs a quorum. Nothing was done."}
	errUncommitted = &awstypes.Error{
		Code: awstypes.CodeServiceUnavailable, Message: cutOffText + ", and does not know whether the last change of the key was committed.",
	}
	errStaleSession = &awstypes.Error{
		Code:    awstypes.CodeAccessDenied,
		Message: "The session was issued by a node that was cut off from its cluster, and cannot make this call. Assume the role again.",
	}
)

// clientView returns the state for a client's call. All other work needs Cluster.View.
func (s *Service) clientView(ctx context.Context) (*fsm.View, error) {
	if view := s.staleView(); view != nil {
		return view, nil
	}
	return s.cluster.View(ctx)
}

// ServesStale reports whether this node serves stale reads now.
func (s *Service) ServesStale() bool { return s.staleView() != nil && s.Records() == nil }

// checkStillStale replaces the read barrier. No response may outlast the permission for stale reads.
func (s *Service) checkStillStale(view *fsm.View) error {
	if now := s.staleView(); now == nil || now.Index() != view.Index() {
		return awstypes.ErrUnavailable
	}
	return nil
}

// isStale reports whether the caller's permissions rest on stale state: the node's, or that which issued its session.
func (r *Request) isStale() bool {
	return r.View.Stale() != nil || r.Principal.Session != nil && r.Principal.Session.Stale
}

func (r *Request) allowsStale() bool {
	return r.op.Stale && (!r.op.Local || r.Principal.Type == awstypes.PrincipalLocalOperator)
}

// notStaleError refuses a call that stale state cannot authorize.
func (r *Request) notStaleError() error {
	if r.View.Stale() != nil {
		return errNeedsQuorum
	}
	return errStaleSession
}

func (r *Request) checkKeysCommitted() error {
	if r.View.Stale() == nil || !r.op.Encrypts {
		return nil
	}
	return r.CheckCommitted(r.Keys[0].ModIndex) // it changes with the current material
}

// CheckCommitted returns an error if a stale node's record with this ModIndex may vanish. Data that is
// encrypted under such a key could be lost.
func (r *Request) CheckCommitted(modIndex uint64) error {
	if !r.View.IsCommitted(modIndex) {
		return errUncommitted
	}
	return nil
}

// refusal returns the error for the client. Clients take most errors as final, but a stale node cannot know
// that a key or permission is missing elsewhere too. Its audit record keeps the reason.
func (r *Request) refusal() *awstypes.Error {
	e := r.Record.Err
	if r.View.Stale() == nil {
		return e
	}
	switch e.Code {
	case awstypes.CodeServiceUnavailable, awstypes.CodeThrottling, awstypes.CodeSerialization, awstypes.CodeDryRun,
		"KMSInvalidSignatureException", "KMSInvalidMacException": // these two are results
		return e
	}
	if _, err := r.op.decode(r.Body); err != nil {
		return e
	}
	return staleRefusal(e.Error())
}

func staleRefusal(reason string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeServiceUnavailable, Message: cutOffText + ". By its state, which may be outdated: " + reason}
}

// LimitStale marks and shortens a new session if stale state has authorized it. Otherwise a revoked caller
// could use it to create lasting credentials.
func (r *Request) LimitStale(t *Token) error {
	if !r.isStale() {
		return nil
	}
	t.Stale, t.Expires = true, min(t.Expires, r.Now+maxStaleSession.Milliseconds())
	if s := r.Principal.Session; s != nil && s.Stale {
		parent, err := r.Token()
		if err != nil {
			return err
		}
		t.Expires = min(t.Expires, parent.Expires)
	}
	return nil
}

// NotifyAll writes a service event to the audit trail of every account in view.
func (s *Service) NotifyAll(ctx context.Context, view *fsm.View, event string, details audit.Params) error {
	now := s.now().UnixMilli()
	return s.appendEach(ctx, allAccounts(view), func(account string) *audit.Record {
		return &audit.Record{
			EventID: NewUUID(), EventName: event, EventSource: audit.SourceAdmin, Region: audit.GlobalRegion,
			Time: now, RecipientAccount: account, ServiceEvent: true, Details: details,
		}
	})
}
