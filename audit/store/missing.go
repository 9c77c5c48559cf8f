package store

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kmsd/kmsd/audit"
)

// eventMissing reports records whose files were moved, truncated or deleted, other than by retention:
//
//	"serviceEventDetails":{"firstSeq":1,"lastSeq":41}
const eventMissing = "FindMissingAuditRecords"

// A Missing is a range of records of which some or all are missing.
type Missing struct {
	// Consumer names the Hold whose owner has skipped them. It is empty if the log's directory lacks them.
	Consumer    string
	First, Last uint64
}

// A loss is a file that is missing, or the range in which a consumer has skipped lines.
type loss struct {
	fileSpan
	Consumer string `json:"consumer,omitempty"`
	Recorded bool   `json:"recorded,omitempty"` // the log has eventMissing for it
}

// Missing lists the records that this process or an earlier one has found missing. They are listed
// until Open finds their files again, or MissingFile is deleted. It needs Config.StateDir, and costs
// no I/O: the log updates the list every ten seconds.
func (l *Log) Missing() []Missing {
	if l.inventory == nil {
		return nil
	}
	return slices.Clone(*l.inventory.missing.Load())
}

// IsDamage reports whether a range of unreadable lines is explained neither by retention nor by files that
// Missing lists or once listed.
func (l *Log) IsDamage(first, last uint64) bool {
	starts, _ := FileStarts(l.cfg.Dir) // maintain reports the error
	if len(starts) == 0 || last < starts[0] {
		return false
	}
	var lostTo uint64
	l.inventory.update(func() { lostTo = l.inventory.head.LostTo })
	touchesFileEnd := slices.ContainsFunc(starts, func(start uint64) bool { return first <= start && start <= last+1 })
	return !touchesFileEnd || first > lostTo
}

// Skipped reports that the hold's owner could not read the lines from first to last; see Log.Missing.
func (h *Hold) Skipped(first, last uint64) {
	v := h.log.inventory
	v.update(func() {
		i := slices.IndexFunc(v.losses, func(x loss) bool { return x.Consumer == h.name })
		if i >= 0 {
			first = min(first, v.losses[i].First)
			last = max(last, v.losses[i].Last)
			v.losses = slices.Delete(v.losses, i, i+1)
		}
		v.losses = append(v.losses, loss{First: first, Last: last, Consumer: h.name})
		v.lossesChanged = true
	})
}

// loseFile notes that the current file is missing.
func (v *inventory) loseFile(s fileSpan) { v.update(func() { v.addFileLoss(s) }) }

func (v *inventory) addFileLoss(s fileSpan) {
	expired := s.First < v.head.Start
	if expired || slices.ContainsFunc(v.losses, func(x loss) bool { return x.File == s.File }) {
		return
	}
	v.losses = append(v.losses, loss{fileSpan: s})
	v.lossesChanged = true
	v.head.LostTo = max(v.head.LostTo, s.Last)
	v.headChanged = true
}

// dropAccepted forgets the losses if the operator has deleted their file.
func (v *inventory) dropAccepted() {
	if len(v.losses) == 0 || v.lossesChanged {
		return
	}
	if _, err := os.Stat(v.path(MissingFile)); errors.Is(err, fs.ErrNotExist) {
		v.losses = nil
		v.publish()
	}
}

// dropRestored forgets the losses of files that are back, and narrows those of files that are back in part.
func (v *inventory) dropRestored(onRestore func() error) {
	var remaining []loss
	for _, x := range v.losses {
		if info, err := os.Stat(filepath.Join(v.dir, x.File)); x.File != "" && err == nil {
			if info.Size() >= x.Size {
				continue
			}
			x.First = x.firstMissing(v.dir)
		}
		remaining = append(remaining, x)
	}
	if slices.Equal(remaining, v.losses) {
		return
	}
	if onRestore != nil {
		if err := onRestore(); err != nil {
			v.logger.Error("audit: missing files are back, but cannot be used", "dir", v.dir, "err", err)
			return
		}
	}
	v.losses = remaining
	v.lossesChanged = true
}

// firstMissing returns the first line of a truncated file that cannot be read.
func (s fileSpan) firstMissing(dir string) uint64 {
	r := NewReader(dir, s.First-1)
	defer r.Close()
	for seq := s.First; seq < s.Last; seq++ {
		if _, _, err := r.Next(); err != nil {
			return seq
		}
	}
	return s.Last
}

// publish updates what Log.Missing returns.
func (v *inventory) publish() {
	slices.SortFunc(v.losses, func(a, b loss) int {
		return cmp.Or(cmp.Compare(a.Consumer, b.Consumer), cmp.Compare(a.First, b.First), cmp.Compare(a.File, b.File))
	})
	v.missing.Store(new(mergeLosses(v.losses)))
}

// mergeLosses joins adjacent ranges. The losses must be sorted.
func mergeLosses(losses []loss) (merged []Missing) {
	for _, x := range losses {
		i := len(merged) - 1
		if i >= 0 && merged[i].Consumer == x.Consumer && x.First <= merged[i].Last+1 {
			merged[i].Last = max(merged[i].Last, x.Last)
		} else {
			merged = append(merged, Missing{x.Consumer, x.First, x.Last})
		}
	}
	return merged
}

// recordMissing writes the records of newly missing files, once the node can create events.
func (l *Log) recordMissing() error {
	v := l.inventory
	var pending []loss
	v.update(func() {
		pending = slices.DeleteFunc(slices.Clone(v.losses), func(x loss) bool { return x.Recorded || x.File == "" })
	})
	for _, m := range mergeLosses(pending) {
		var details audit.Params
		details.Int("firstSeq", int64(m.First))
		details.Int("lastSeq", int64(m.Last))
		if recorded, err := l.recordEvent(eventMissing, details); !recorded {
			return err
		}
		l.cfg.Logger.Error("audit: files of the log are missing or truncated", "dir", l.cfg.Dir, "from", m.First, "to", m.Last)
		v.update(func() { v.markRecorded(m) })
	}
	return nil
}

func (v *inventory) markRecorded(m Missing) {
	for i, x := range v.losses {
		if x.File != "" && x.First >= m.First && x.Last <= m.Last {
			v.losses[i].Recorded = true
			v.lossesChanged = true
		}
	}
}
