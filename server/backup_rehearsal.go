package server

import (
	"fmt"

	"github.com/kmsd/kmsd/cluster"
)

// RehearsalNotice tells the operator what a rehearsal does not do.
const RehearsalNotice = "this cluster is a rehearsal: it makes no automatic backups, sends no audit records, calls no rotation endpoint " +
	"and changes nothing in an HSM. Delete it afterward. For real use, restore a backup without --rehearsal"

// checkRehearsalMarked refuses a rehearsal whose directory has lost the file by which config.Config.Finalize
// isolates it.
func (n *Server) checkRehearsalMarked() error {
	if n.cluster.State().View().Rehearsal() && !cluster.IsRehearsal(n.cfg.DataDir) {
		return fmt.Errorf("this cluster is a rehearsal, but %s/REHEARSAL is missing: create that file again or, "+
			"for real use, restore a backup without --rehearsal", n.cfg.DataDir)
	}
	return nil
}
