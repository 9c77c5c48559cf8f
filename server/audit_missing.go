package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/server/doctor"
)

// maxMissingRanges limits the ranges of records that a warning names.
const maxMissingRanges = 5

// auditStateDir is in the data directory, so that it outlasts the audit log's directory or volume.
func (n *Server) auditStateDir() string { return filepath.Join(n.cfg.DataDir, "audit-state") }

// discardSearchIndex has the index rebuilt, because it may lack the records of restored files.
func (n *Server) discardSearchIndex() error {
	return os.RemoveAll(filepath.Join(n.cfg.AuditDir, search.IndexDir))
}

// auditWarnings warns of the records that this node's searches or audit targets lack.
func (n *Server) auditWarnings() []warning {
	warnings := append(n.auditBreakWarnings(), n.copyGaps.lastWarnings()...)
	file := filepath.Join(n.auditStateDir(), store.MissingFile)
	var ranges []string
	for _, m := range n.auditLog.Missing() {
		if m.Consumer == "" {
			ranges = append(ranges, fmt.Sprintf("%d to %d", m.First, m.Last))
			continue
		}
		text := fmt.Sprintf("audit records were deleted or damaged before the target %s confirmed them, between this node's records %d and %d. "+
			"Other members may have copies. To accept the loss, delete %s", m.Consumer, m.First, m.Last, file)
		warnings = append(warnings, doctor.WarnAuditMissing.About(file, text))
	}
	if len(ranges) == 0 {
		return warnings
	}
	if len(ranges) > maxMissingRanges {
		ranges = append(ranges[:maxMissingRanges], "and others")
	}
	text := fmt.Sprintf("audit records are missing from this node's log and searches (%s): files in %s were moved, truncated or deleted, "+
		"or a volume is not mounted. Keep logrotate and cleaners out of that directory. "+
		"Put the files back while the node is stopped, or accept the loss by deleting %s", strings.Join(ranges, ", "), n.cfg.AuditDir, file)
	return append(warnings, doctor.WarnAuditMissing.About(file, text))
}
