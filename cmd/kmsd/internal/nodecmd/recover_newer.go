package nodecmd

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
)

// listTimeout bounds the look into backup.dir, which may have been lost with the other nodes.
const listTimeout = 10 * time.Second

// warnOfNewerCopies names the members and backups that have writes which a survivor lacks. It refuses
// nothing, because they may be lost or unreadable.
func warnOfNewerCopies(ctx context.Context, std *cli.Streams, backups *config.Backup, s *cluster.Survivor) {
	warn := func(format string, args ...any) { _ = safetext.Fprintf(std.Err, "WARNING: "+format+"\n", args...) }
	for _, id := range s.Ahead {
		name := id
		if record, ok := s.State.View().Node(id); ok && record.Name != "" {
			name = record.Name
		}
		warn("member %s at %s is ahead of this node. If its disk has survived, recover there instead.", name, s.Others[id])
	}
	files, err := listWithTimeout(ctx, backups)
	if err != nil {
		warn("backup.dir may have a backup that is ahead of this node, but cannot be read: %v.", safetext.Redact(err.Error()))
	}
	switch ahead := server.BackupsAhead(s.State, backups.Dir, files); {
	case len(ahead) == 0:
	case s.Dropped != nil:
		warn("the backup %s has writes that are dropped. kmsd doctor fails until you move it out of backup.dir.", ahead[0])
	default:
		warn("the backup %s is ahead of this node, so revoked credentials may work again. Keep clients away until you have "+
			"brought back its writes: once the node runs, kmsd doctor prints how.", ahead[0])
	}
}

// listWithTimeout returns even if a network file system hangs.
func listWithTimeout(ctx context.Context, backups *config.Backup) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var files []string
	done := make(chan error, 1)
	go func() {
		var err error
		files, err = server.ListBackups(ctx, backups)
		done <- err
	}()
	select {
	case err := <-done:
		return files, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
