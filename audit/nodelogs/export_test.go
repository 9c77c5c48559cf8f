package nodelogs

import "github.com/kmsd/kmsd/audit/store"

// ReadAll reads the node's own log as for the other members, without pauses, and returns how many
// bytes go to each.
func (l *Logs) ReadAll() (sent int, err error) {
	f, err := l.feed(&request{})
	if err != nil {
		return 0, err
	}
	defer f.reader.Close()
	for {
		lines, err := f.lines(maxBlockBatch, 0)
		if err != nil || len(lines) == 0 {
			return sent, err
		}
		sent += len(store.MakeBlock(lines).Bytes())
	}
}
