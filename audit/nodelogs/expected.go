package nodelogs

import (
	"os"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// largestFile is the most that retention deletes beyond what its size limit requires, in bytes.
const largestFile = 64 << 20

// IsExpectedGap reports whether retention explains that no copy has the lines from first to last of a node's
// log. ended is the time of the next line. A gap before the first line that the node has ever sent is expected
// too: unless those lines have expired, that node reports them.
func (l *Logs) IsExpectedGap(node string, first, last uint64, ended time.Time) bool {
	if l.cfg.RetentionTime().Sub(ended) >= l.cfg.Retention.Age {
		return true
	}
	var size float64
	precedesCopy := false
	for _, name := range l.names() {
		if !strings.HasPrefix(name, node) {
			continue
		}
		stored, _ := store.ForecastSize(l.path(name), l.cfg.Retention, l.cfg.Now()) // the copy's maintenance reports the error
		size += stored.Size
		if oldest, _, _ := store.Extent(l.path(name)); oldest != last+1 {
			continue
		}
		if _, err := os.Stat(l.gapFile(name, last+1)); err == nil {
			return first == 1
		}
		precedesCopy = true
	}
	// Files can shrink after a deletion, when they are compressed or merged.
	nearLimit := l.cfg.Retention.Bytes > 0 && 2*size+largestFile > float64(l.cfg.Retention.Bytes)
	return precedesCopy && nearLimit
}
