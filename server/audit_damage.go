package server

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/server/doctor"
)

// auditBreakWarnings warns of the damaged files that the audit log has continued after.
func (n *Server) auditBreakWarnings() []warning {
	files := n.auditLog.Breaks()
	if len(files) == 0 {
		return nil
	}
	text := "the audit log continues after a file that is damaged or was modified: " + strings.Join(files, ", ") +
		". After investigating, delete the audit directory's subdirectory breaks to clear this warning"
	return []warning{doctor.WarnAuditDamaged.About(n.cfg.AuditDir, text)}
}

// testFiles checks the audit files, and looks for leftovers in the data directory.
func (n adminNode) testFiles(ctx context.Context) []doctor.Result {
	return doctor.AuditFiles(ctx, n.cfg.AuditDir)
}
