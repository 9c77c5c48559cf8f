package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// auditReadTime is how long AuditFiles keeps starting to read further files.
const auditReadTime = 3 * time.Second

// verifyAudit returns the command that shows the breaks of the audit log in dir.
func verifyAudit(dir string) string { return "sudo kmsd audit verify " + safetext.ShellQuote(dir) }

// AuditFiles looks for damage in the audit log in dir and in its copies of the other nodes' logs.
// Of large logs it reads only the newest files.
func AuditFiles(ctx context.Context, dir string) (results []Result) {
	var logs []string
	copies, _ := os.ReadDir(filepath.Join(dir, "nodes")) // a single node has none
	for _, entry := range copies {
		if entry.IsDir() {
			logs = append(logs, filepath.Join(dir, "nodes", entry.Name()))
		}
	}
	logs = append(logs, dir)
	unread, end := 0, time.Now().Add(auditReadTime)
	for i, log := range logs {
		share, cancel := context.WithTimeout(ctx, time.Until(end)/time.Duration(len(logs)-i))
		bad, n := store.CheckFiles(share, log)
		cancel()
		unread += n
		if len(bad) > 0 {
			results = append(results, damagedLog(log, log == dir, errors.Join(bad...)))
		}
	}
	switch {
	case len(results) > 0:
		return results
	case unread > 0:
		return []Result{Audit.OK(fmt.Sprintf("the newest audit files are intact; %d older ones were not read, which kmsd audit verify does", unread))}
	}
	return []Result{Audit.OK("the audit files are intact")}
}

func damagedLog(dir string, own bool, cause error) Result {
	switch {
	case !errors.As(cause, new(*store.BreakError)):
		return Audit.Skip("audit files cannot be read", cause, "ls -l "+safetext.ShellQuote(dir))
	case own:
		return Audit.Warn("the node's audit log is damaged or was modified", cause, verifyAudit(dir))
	}
	return Audit.Warn("a copy of another node's audit log is damaged", cause,
		"sudo systemctl stop kmsd && sudo mv "+safetext.ShellQuote(dir)+" OTHER-DIRECTORY && "+FixStart)
}

// Leftovers warns of the previous state that kmsd recover has left in the data directory of a stopped
// node. The status of a running one lists all kept copies.
func Leftovers(data string) []Result {
	dir := filepath.Join(data, "before-recovery")
	if _, err := os.Lstat(dir); err != nil {
		return nil
	}
	const text = "the directory before-recovery still holds all keys from before kmsd recover, including any destroyed since"
	if _, err := os.Lstat(dir + ".json"); err != nil { // the recovery may have dropped log entries
		return []Result{Node.Warn(text, nil, WarnDroppedWrites.About(dir, "").Command)}
	}
	// A comment after the command would be further arguments of rm in zsh.
	return []Result{Node.Warn(text+". Delete it once the recovered cluster works", nil, "sudo rm -r "+safetext.ShellQuote(dir))}
}
