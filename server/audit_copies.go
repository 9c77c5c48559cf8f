package server

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit/nodelogs"
	"github.com/kmsd/kmsd/cluster"
)

// openCopies opens the copies of the other members' audit logs.
func (n *Server) openCopies(registry prometheus.Registerer) (err error) {
	n.logCopies, err = nodelogs.Open(nodelogs.Config{
		Own:    n.auditLog,
		Dir:    n.cfg.AuditDir,
		Self:   n.cluster.ID(),
		Others: n.cluster.OtherMembers,
		Ask:    n.cluster.AskRecords,
		Topics: map[string]func(context.Context, []byte) ([]byte, error){
			indexTopic:     n.answerIndex,
			usageTopic:     n.answerUsage,
			auditDiskTopic: n.answerAuditDisk,
		},
		Retention:     n.cfg.AuditRetention,
		RetentionTime: n.retentionTime,
		OwnEvent:      n.auditEvent,
		Room:          n.cfg.diskSpace,
		Now:           n.cfg.now,
		Logger:        n.cfg.Log,
		Registerer:    registry,
	})
	return err
}

// auditCopies reports how far the other members' logs have been copied. It omits the copies of
// records that the original log has lost.
func (n *Server) auditCopies() (out []cluster.LogCopy) {
	heads := n.logCopies.Heads()
	for _, name := range slices.Sorted(maps.Keys(heads)) {
		if !strings.Contains(name, ".") {
			out = append(out, cluster.LogCopy{Node: name, Record: heads[name].Seq, Hash: heads[name].Hash})
		}
	}
	return out
}
