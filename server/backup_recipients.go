package server

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/fsm"
)

// maxRetained is the length at which fsm.BackupFiles.Retained begins to drop its oldest entries.
const maxRetained = 1024

// retainsForNewRecipient reports whether the counted backup is from before a new recipient, and so may be the
// last that the former recipients can open. It never takes the place of an earlier retained backup, which
// repeated changes could otherwise push out.
func retainsForNewRecipient(meta *fsm.Cluster) bool {
	files := meta.BackupFiles()
	return files.Counted.Backup.Index < meta.RecipientAdded && len(files.Retained) < maxRetained
}

// retained returns a test for the extra backups that stay until backup.keep. Besides those that the state lists,
// that is the store's last one from before the latest new recipient. No limit applies to it, because it is one file.
func (r *backupRound) retained() func(backupEntry) bool {
	added := r.state.View().Meta().RecipientAdded
	var lastBefore uint64
	for _, b := range r.own {
		if b.extra < added {
			lastBefore = max(lastBefore, b.extra)
		}
	}
	return func(b backupEntry) bool { return b.extra == lastBefore || r.files.Retains(b.extra) }
}

var recipientAddedDesc = prometheus.NewDesc("kmsd_cluster_backup_recipient_added_index",
	"Raft log index at which backups last got a new recipient, or 0 if they never have. Absent from the node's start until it is ready.", nil, nil)

// recipientMetric exports fsm.Cluster.RecipientAdded. It waits until the node has been ready, because a node that
// starts or joins passes through earlier values, which would look like changes.
type recipientMetric struct {
	n        *Server
	wasReady atomic.Bool
}

// Describe implements prometheus.Collector.
func (*recipientMetric) Describe(out chan<- *prometheus.Desc) { out <- recipientAddedDesc }

// Collect implements prometheus.Collector.
func (m *recipientMetric) Collect(out chan<- prometheus.Metric) {
	if m.n.cluster.Ready() == nil {
		m.wasReady.Store(true)
	}
	if !m.wasReady.Load() {
		return
	}
	if meta := m.n.cluster.State().View().Meta(); meta != nil {
		out <- prometheus.MustNewConstMetric(recipientAddedDesc, prometheus.GaugeValue, float64(meta.RecipientAdded))
	}
}
