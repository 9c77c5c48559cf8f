package nodelogs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/volume"
)

const (
	// exchangeEvery is how often the members compare their copies of unreachable nodes' logs.
	exchangeEvery = 10 * time.Second
	// listTimeout bounds the wait for a member's list, which delays the requests to other members.
	listTimeout = 3 * time.Second
	// unreachableAfter is how long a member must have been unresponsive before its log is fetched
	// from others.
	unreachableAfter = 2 * pollTimeout
	// maxCopies bounds how many copies other members can make this node keep.
	maxCopies = 100
	// untilMark is part of the name of a copy that is followed by a gap. Such a copy is not offered
	// to other members.
	untilMark = ".until-"
)

// exchange periodically fetches the members' copies of other nodes' logs, and removes expired
// copies.
func (l *Logs) exchange(ctx context.Context) {
	for {
		l.reopenDisplaced()
		for _, member := range l.cfg.Others() {
			if c, ok := l.contact(member); !ok || !c.hasAnswered {
				continue
			}
			if err := l.syncFrom(ctx, member); err != nil && ctx.Err() == nil {
				l.cfg.Logger.Debug("audit: asking for copies of other nodes' logs", "node", member, "err", err)
			}
		}
		l.clean()
		if !sleep.For(ctx, exchangeEvery) {
			return
		}
	}
}

// listCopies lists the copies that this node offers to other members.
func (l *Logs) listCopies() []copyInfo {
	out := []copyInfo{}
	for _, name := range l.names() {
		if head := l.head(name); head.Seq > 0 && !strings.Contains(name, untilMark) {
			out = append(out, copyInfo{name, head.Seq})
		}
	}
	return out
}

// syncFrom fetches the copies that a member has and this node lacks.
func (l *Logs) syncFrom(ctx context.Context, member string) error {
	brief, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	offers, err := l.askOffers(brief, member)
	for _, h := range offers {
		if !l.needs(h) || len(l.names()) >= maxCopies {
			continue
		}
		failure := l.fetch(ctx, member, h.Log)
		if errors.Is(failure, store.ErrOtherLog) {
			failure = l.fetchAcrossDamage(ctx, member, h)
			err = errors.Join(err, failure)
		}
		if failure == nil { // any lines that are still absent have expired or are damaged
			l.dropOffer(member, h)
		}
	}
	return err
}

// needs reports whether this node should fetch a copy from another member: its own copy is shorter,
// and it cannot reach the node that wrote the log.
func (l *Logs) needs(h copyInfo) bool {
	c, isMember := l.contact(h.Log)
	if !isMember && slices.Contains(l.cfg.Others(), h.Log) {
		return false // its follower is about to start, and would take the fetched lines for damage
	}
	if h.Log == l.cfg.Self || isMember && l.cfg.Now().Sub(c.at) < unreachableAfter {
		return false
	}
	return l.lacks(h)
}

// lacks reports whether another member's copy has lines that this node does not.
func (l *Logs) lacks(h copyInfo) bool {
	if node, _, ok := strings.Cut(h.Log, backfillMark); ok && l.head(h.Log).Seq == 0 && len(l.backfills(node)) > 0 {
		return false // this node has its own backfill
	}
	return l.head(h.Log).Seq < h.Last
}

// isCopy reports whether a name from a member is valid for a copy. The name becomes part of a path.
func isCopy(name string) bool {
	return len(name) >= idLength && len(name) < 100 && !strings.Contains(name, untilMark) &&
		strings.Trim(strings.Replace(name, backfillMark, "", 1), "0123456789abcdef-.") == "" && name[0] != '.'
}

// idLength is the length of a node's ID, a UUID.
const idLength = 36

// fetch gets the lines of a copy that a member has and this node lacks. It returns audit.ErrOtherLog if
// it stopped at lines that break the chain.
func (l *Logs) fetch(ctx context.Context, member, name string) error {
	err := l.fetchAll(ctx, member, name)
	if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrNoSpace) {
		l.cfg.Logger.Warn("audit: getting a copy of another node's log", "log", name, "from", member, "err", err)
	}
	return err
}

func (l *Logs) fetchAll(ctx context.Context, member, name string) error {
	for {
		at := l.head(name)
		r, err := l.askLines(ctx, member, &request{Log: name, After: at.Seq, Hash: at.Hash[:], Since: l.ago(l.cfg.Retention.Age)})
		if err != nil || r.empty() {
			return err
		}
		err = l.appendFetched(ctx, name, r, r.lines)
		overtaken := errors.Is(err, store.ErrOtherLog) && l.head(name).Seq > at.Seq // by the copy's follower
		if err != nil && !overtaken {
			return err
		}
	}
}

func (l *Logs) appendFetched(ctx context.Context, name string, r *response, lines []byte) error {
	l.splitting.Lock()
	defer l.splitting.Unlock()
	m, err := l.open(name)
	if err != nil {
		return err
	}
	if err := l.markGap(name, lines); err != nil {
		return err
	}
	return r.appendTo(ctx, m, lines)
}

// clean removes the copies of former members once their last records have expired. If the disk is
// nearly full it removes any copy, starting with those that can be fetched again.
func (l *Logs) clean() {
	var others []string
	for _, name := range l.names() {
		_, isMember := l.contact(name)
		switch {
		case isMember && l.diskNearlyFull(), !isMember && l.cfg.RetentionTime().Sub(l.written(name)) >= l.cfg.Retention.Age:
			l.remove(name)
		case !isMember:
			others = append(others, name)
		}
	}
	for _, name := range others {
		if l.diskNearlyFull() {
			l.remove(name)
		}
	}
}

func (l *Logs) diskNearlyFull() bool { return l.cfg.Room(l.cfg.Dir).Under(volume.DropCopies) }

// remove deletes a copy.
func (l *Logs) remove(name string) {
	l.changeContact(name, func(c *contact) { c.current = time.Time{} })
	delete(l.newestFiles, name)
	err := l.closeCopy(name)
	if err = errors.Join(err, os.RemoveAll(l.path(name))); err != nil {
		l.cfg.Logger.Warn("audit: removing a copy of another node's log", "dir", l.path(name), "err", err)
		return
	}
	l.cfg.Logger.Info("audit: a copy of another node's log was removed", "dir", l.path(name))
}

// written returns when a copy was last written, or the current time if that is unknown.
func (l *Logs) written(name string) time.Time {
	info, err := os.Stat(l.newestFile(name))
	if err != nil {
		delete(l.newestFiles, name)
		return l.cfg.Now()
	}
	return info.ModTime()
}

// A newestFile is the last file of a copy, as long as the copy has the same head.
type newestFile struct {
	head store.Mark
	path string
}

// newestFile returns the path of a copy's last file, or "". It lists the files only if the copy has changed.
func (l *Logs) newestFile(name string) string {
	head := l.head(name)
	if known, ok := l.newestFiles[name]; ok && known.head == head {
		return known.path
	}
	files, _ := filepath.Glob(filepath.Join(l.path(name), "audit-*")) // an odd directory name finds none
	if len(files) == 0 {
		return ""
	}
	path := slices.Max(files)
	l.newestFiles[name] = newestFile{head, path}
	return path
}
