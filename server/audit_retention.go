package server

import (
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/service"
)

// globalEventRegion is the Region in records of global events, as in CloudTrail.
const globalEventRegion = "us-east-1"

// auditEvent returns a new record for an event of the audit log itself, such as a deletion. It
// returns nil until the node knows the operator account and that its clock is correct. Nothing is
// deleted until then, because the clock determines which records are old. A stale node cannot wait
// for that, because its disk would fill; retentionTime keeps its clock from doing harm.
func (n *Server) auditEvent() *audit.Record {
	s := n.cluster.Status()
	if s.OperatorAccount == "" || s.LeaderID == "" && n.cluster.StaleView() == nil || s.ClockAhead.Abs() > maxClockSkew {
		return nil
	}
	return &audit.Record{
		EventID:          service.NewUUID(),
		Region:           globalEventRegion,
		Time:             n.cfg.now().UnixMilli(),
		RecipientAccount: s.OperatorAccount,
	}
}

// evictionWarning warns that the size limit in audit.keep is deleting, or will soon delete, records
// that its age limit would retain.
func evictionWarning(e store.Eviction, keep store.Retention) string {
	const advice = ": raise the size limit if there is enough disk space, or lower the age limit"
	days := int(keep.Age / (24 * time.Hour))
	if e.Begun {
		return fmt.Sprintf("the size limit in audit.keep is deleting audit records that are newer than %dd, and the log now starts on %s"+advice,
			days, e.Oldest.UTC().Format(time.DateOnly))
	}
	return fmt.Sprintf("at the current rate, the size limit in audit.keep will start deleting audit records that are newer than %dd around %s"+advice,
		days, e.At.UTC().Format(time.DateOnly))
}
