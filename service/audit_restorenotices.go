package service

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// noticeBatch is how many restore notices one command removes from the state.
const noticeBatch = 64

// noticeWriters is how many notices wait for the audit log at once, and so share a write and an fsync.
const noticeWriters = 128

// recordNotices writes the next restore notices to the audit log, and reports whether there may be
// more. A notice that two leaders write has the same eventID in both logs.
func (s *Service) recordNotices(ctx context.Context) (more bool, err error) {
	view, err := s.cluster.View(ctx)
	if err != nil {
		return false, err
	}
	notices := view.RestoreNotices(noticeBatch)
	if len(notices) == 0 {
		return false, nil
	}
	for _, n := range notices {
		if err := s.auditLog.Append(ctx, noticeRecord(n)); err != nil {
			return false, err
		}
	}
	last := notices[len(notices)-1]
	_, _, err = s.replicate(ctx, fsm.ReqKey{}, fsm.Meta{Time: s.now().UnixMilli()}, &fsm.PruneNotices{Index: last.Index, Seq: last.Seq})
	return len(notices) == noticeBatch, err
}

// appendEach writes a record for each account. After an error some of them may be written.
func (s *Service) appendEach(ctx context.Context, accounts []string, record func(account string) *audit.Record) error {
	for batch := range slices.Chunk(accounts, noticeWriters) {
		errs := make([]error, len(batch))
		var writers sync.WaitGroup
		for i, account := range batch {
			r := record(account)
			writers.Go(func() { errs[i] = s.auditLog.Append(ctx, r) })
		}
		writers.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// derivedUUID returns the same UUID for the same text on every node.
func derivedUUID(text string) string {
	sum := sha256.Sum256([]byte(text))
	return formatUUID([16]byte(sum[:]))
}

// timeText formats a time, in milliseconds since 1970, for the details of an audit event.
func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

// noticeRecord returns the audit record of a notice. It shows nothing of other accounts. Keys,
// aliases, secrets and parameters are its resources, so that a search for one of them finds it.
func noticeRecord(n *fsm.RestoreNotice) *audit.Record {
	id := derivedUUID(fmt.Sprintf("kmsd/restore-notice/v1 %d %d %d %s", n.Index, n.Seq, n.Time, n.RequestID))
	r := &audit.Record{
		EventID: id, EventName: "RestoreBackup", EventSource: audit.SourceAdmin,
		Region: cmp.Or(n.Region, audit.GlobalRegion), Time: n.Time, RecipientAccount: n.Account, ServiceEvent: true,
	}
	if len(n.Changes) == 0 && !n.Unchanged {
		r.EventName = "RestoreCluster"
	}
	if n.RequestID != "" {
		r.Details.String("requestId", n.RequestID)
	}
	if n.Operator != (fsm.Operator{}) {
		recordOperator(&r.Details, n.Operator)
	}
	if n.BackupTime != 0 {
		r.Details.String("backupTime", timeText(n.BackupTime))
	}
	r.Details.Objects("changes", len(n.Changes), func(i int, p *audit.Params) {
		c := &n.Changes[i]
		p.String("change", string(c.Fate))
		p.String("type", c.Kind)
		p.String("name", c.Name)
		if c.Of != "" {
			p.String("of", c.Of)
		}
	})
	named := map[string]bool{}
	for _, c := range n.Changes {
		arn := cmp.Or(c.Of, c.Name)
		if isSearchable(arn) && !named[arn] {
			named[arn] = true
			r.Resources = append(r.Resources, audit.Resource{Account: n.Account, ARN: arn})
		}
	}
	return r
}

func isSearchable(name string) bool {
	arn, ok := awstypes.ParseARN(name)
	return ok && slices.Contains([]string{"kms", "secretsmanager", "ssm"}, arn.Service)
}
