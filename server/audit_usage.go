package server

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// UsageFile is the name of the database of usage totals, in the audit log directory.
const UsageFile = "usage.db"

// openUsageCounter opens the database of usage totals. If that fails, the node still serves requests.
func (n *Server) openUsageCounter() {
	hold := n.auditLog.Hold("usage")
	counter, err := usage.Open(usage.Config{
		Path:   filepath.Join(n.cfg.AuditDir, UsageFile),
		View:   func() *fsm.View { return n.cluster.State().View() },
		Now:    n.cfg.now,
		Logger: n.cfg.Log,
		Self:   n.cluster.ID(),
		Heard:  n.logCopies.Heard,
		Lags:   n.logCopies.Lags,
		Sync:   n.logCopies.Sync,

		RetentionTime: n.retentionTime,

		Busy: n.logCopies.Busy,
		Ask: func(ctx context.Context, member string, request []byte) ([]byte, error) {
			return n.logCopies.Call(ctx, member, usageTopic, request)
		},
		Saved: func(log string, seq uint64) {
			if log == n.cluster.ID() {
				hold.Done(seq)
			}
		},
	})
	if err != nil {
		hold.Release()
		n.usageErr = err
		n.cfg.Log.Warn("usage is not counted until the next start", "err", err)
		return
	}
	n.usage = counter
}

// usageTopic names the requests with which members get each other's usage totals.
const usageTopic = "usage"

// answerUsage answers another member's request for the totals of this node's log.
func (n *Server) answerUsage(ctx context.Context, request []byte) ([]byte, error) {
	if n.usage == nil {
		return nil, nil
	}
	return n.usage.Answer(ctx, request)
}

// Usage implements adminapi.Node.
func (n adminNode) Usage(ctx context.Context, in *admin.GetUsageRequest) (*admin.GetUsageResponse, error) {
	return n.usagePage(ctx, "", in)
}

// accountUsage is adminapi.Config.AccountUsage. It removes what concerns only operators: the nodes,
// the causes of errors, and what other accounts have done.
func (n *Server) accountUsage(ctx context.Context, account string, in *admin.GetUsageRequest) (*admin.GetUsageResponse, error) {
	page, err := n.usagePage(ctx, account, in)
	if errors.Is(err, &awstypes.Error{Code: awstypes.CodeServiceUnavailable}) {
		return nil, awstypes.ErrUnavailable
	}
	if err != nil {
		return nil, err
	}
	page.Secrets = slices.ContainsFunc(page.Usage, func(u admin.Usage) bool {
		return u.SecretMonths+u.ParameterMonths > 0 || u.Requests.Secrets+u.Requests.Parameters > 0
	})
	for i, m := range page.Missing {
		page.Missing[i] = admin.MissingRecords{From: m.From, To: m.To, Reason: m.Reason}
	}
	return page, nil
}

// usagePage reports on one account, or on all if account is empty.
func (n *Server) usagePage(ctx context.Context, account string, in *admin.GetUsageRequest) (*admin.GetUsageResponse, error) {
	month, err := usage.ParseMonth(in.Month)
	if err != nil {
		return nil, &awstypes.Error{Code: awstypes.CodeValidation, Message: err.Error()}
	}
	if n.usage == nil {
		return nil, usageUnavailable(n.usageErr)
	}
	q := usage.Query{Month: month, Account: account, ByAccount: in.By != nil && *in.By == admin.UsageByAccount}
	if in.Marker != nil {
		q.Marker = *in.Marker
	}
	page, err := n.usage.Page(ctx, n.cluster.State().View(), q, n.cfg.Prices)
	if err != nil {
		return nil, usageUnavailable(err)
	}
	if q.Marker == "" {
		page.Missing = append(page.Missing, n.unfetchedLogs()...)
	}
	return page, nil
}

// usageUnavailable returns the error that explains why this node cannot report usage.
func usageUnavailable(err error) error {
	return &awstypes.Error{Code: awstypes.CodeServiceUnavailable, Message: "This node cannot report usage; ask another one. " + err.Error()}
}
