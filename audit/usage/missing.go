package usage

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/bbolt"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// maxSilence is how many seconds may pass without contact with a node before the end of its log
	// counts as missing. An idle node responds every ten seconds.
	maxSilence = 30
	// catchUpFor bounds the wait for records that the node has and the Counter has yet to read.
	catchUpFor = 2 * time.Second
)

// A gap is a hole in stored data that lacks the numbers of its lines.
type gap struct {
	Log      string
	From, To int64
	Records  uint64
}

// catchUp waits briefly until the lines that the logs have now are counted.
func (c *Counter) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpFor)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	c.mu.Lock()
	for _, s := range c.sources {
		if s.Head != nil {
			s.asked = s.Head()
			select {
			case s.wake <- struct{}{}:
			default:
			}
		}
	}
	c.mu.Unlock()
	for ctx.Err() == nil && len(c.unread()) > 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// unread lists the records that the node had at the last catchUp, and that are not counted yet.
func (c *Counter) unread() (out []admin.MissingRecords) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.sources)) {
		s := c.sources[name]
		if p := c.logs[s.key]; s.asked > p.Seq {
			out = append(out, admin.MissingRecords{NodeID: s.node, Name: p.Node, From: at(p.Time), Records: s.asked - p.Seq})
		}
	}
	return out
}

// missing lists the records of a month that are not counted.
func (c *Counter) missing(view *fsm.View, month Month) ([]admin.MissingRecords, error) {
	all := c.unread()
	c.mu.Lock()
	defer c.mu.Unlock()
	all = append(c.lostTotals(view), all...)
	for _, name := range slices.Sorted(maps.Keys(c.logs)) {
		p := c.logs[name]
		if m, ok := c.sinceLastContact(view, name); ok {
			all = append(all, m)
		}
		node, _, _ := strings.Cut(name, ".")
		for _, h := range p.Holes {
			all = append(all, admin.MissingRecords{NodeID: node, Name: p.Node, From: at(h.From), To: at(h.To), Records: h.Last - h.First + 1})
		}
	}
	gaps, err := c.gaps()
	var out []admin.MissingRecords
	for _, m := range append(all, gaps...) {
		end := c.cfg.Now()
		if m.To != nil {
			end = *m.To
		}
		if (m.From == nil || m.From.Before(month.add(1).begin())) && !end.Before(month.begin()) {
			out = append(out, m)
		}
	}
	return out, err
}

// lostTotals lists the periods for which this node may not even know which logs existed.
func (c *Counter) lostTotals(view *fsm.View) (out []admin.MissingRecords) {
	var created int64
	if meta := view.Meta(); meta != nil {
		if operator, ok := view.Account(meta.OperatorAccount); ok {
			created = operator.Created / 1000
		}
	}
	h := &c.history
	if h.Founded != 0 && (h.Earliest == 0 || h.Earliest >= h.Founded) {
		out = append(out, admin.MissingRecords{From: at(created), To: at(h.Founded), Reason: admin.MissingBeforeBackup})
	}
	if h.Damaged != 0 {
		out = append(out, admin.MissingRecords{From: at(created), To: at(h.Damaged), Reason: admin.MissingDamagedTotals})
	}
	return out
}

// sinceLastContact reports the records that another node may have written since the last contact
// with it.
func (c *Counter) sinceLastContact(view *fsm.View, node string) (m admin.MissingRecords, missing bool) {
	p, counted := c.logs[node], c.logs[c.logs.resolve(node)]
	since := max(p.Heard, counted.Time)
	m = admin.MissingRecords{NodeID: node, Name: p.Node, From: at(since)}
	_, isMember := view.Node(node)
	removal, removed := view.Removed(node)
	switch {
	case p.Own:
		return m, false
	case isMember && c.cfg.Lags != nil:
		return m, c.cfg.Lags(node)
	case p.Heard == 0 && p.Gone == 0:
		return m, false
	case removed:
		m.To = at(removal.Removed / 1000)
		return m, removal.Removed/1000-since > maxSilence
	case p.Gone != 0:
		m.To = at(p.Gone)
		return m, since <= p.Gone // otherwise its log continues under another ID
	}
	return m, c.cfg.Now().Unix()-since > maxSilence
}

// gaps lists the stored gaps, except for those at the start of a log that a backfill has since
// filled.
func (c *Counter) gaps() (out []admin.MissingRecords, err error) {
	err = c.read(func(tx *bbolt.Tx) error {
		return bucket(tx, bucketGaps).ForEach(func(_, value []byte) error {
			var g gap
			if err := decode(value, &g); err != nil {
				return err
			}
			past := c.logs[g.Log+".past-"+strconv.FormatUint(g.Records+1, 10)]
			if g.From == 0 && past != nil && past.Seq == g.Records {
				return nil
			}
			m := admin.MissingRecords{NodeID: g.Log, Records: g.Records, From: at(g.From), To: at(g.To)}
			if p := c.logs[g.Log]; p != nil {
				m.Name = p.Node
			}
			out = append(out, m)
			return nil
		})
	})
	return out, err
}

// at converts Unix seconds to a time for a response, and 0 to nil.
func at(seconds int64) *time.Time {
	if seconds == 0 {
		return nil
	}
	return new(time.Unix(seconds, 0).UTC())
}
