package usage

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
)

// A position says which lines of a node's log are counted: those up to Seq, except for the holes.
// The lines may come from several copies, in any order and more than once.
type position struct {
	Seq   uint64
	Time  int64  // of the newest event up to there, in seconds since 1970
	Node  string // the node's name, where its records have one
	Holes []hole `cbor:",omitempty"`
	// Sum is the checksum of the line Seq, or 0 if that is unknown.
	Sum uint32 `cbor:",omitempty"`
	// Same names the position that is used instead of this one, because the node has kept a log
	// that was first seen under another ID.
	Same string `cbor:",omitempty"`

	// Heard is when the log was last known to have no further lines, in Unix seconds; 0 for the
	// node's own log.
	Heard int64
	// Gone is when a recreated cluster continued without the node, in Unix seconds.
	Gone int64 `cbor:",omitempty"`
	// Own is set for the ids that this node has had.
	Own bool `cbor:",omitempty"`
}

// A hole is a run of lines that are not counted.
type hole struct {
	First, Last uint64
	From, To    int64 // times of the adjacent records, in Unix seconds; From is 0 if there is none
}

// positions maps node IDs to positions. Lines that a log has lost have their own position.
type positions map[string]*position

func (ps positions) clone() positions {
	out := make(positions, len(ps))
	for name, p := range ps {
		out[name] = new(*p)
		out[name].Holes = slices.Clone(p.Holes)
	}
	return out
}

// resolve returns the name of the position that applies to a node.
func (ps positions) resolve(node string) string {
	if p := ps[node]; p != nil && ps[p.Same] != nil {
		return p.Same
	}
	return node
}

// of returns the named position, creating it if necessary.
func (ps positions) of(name string) *position {
	if ps[name] == nil {
		ps[name] = new(position)
	}
	return ps[name]
}

// A source is a log, or a copy of a part of one, that events come from. Package nodelogs names the
// copies <node>, <node>.past-<line> and <node>.until-<line>, and <node>.<first line>-<hash> for
// lines that the node has lost.
type source struct {
	search.Log
	node, part string
	key        string        // the name of its position
	begun      bool          // an event has come
	asked      uint64        // its last line when a report was requested
	wake       chan struct{} // tells a copyFollower of that request
}

// source returns the source of that name.
func (c *Counter) source(name string) *source {
	if s := c.sources[name]; s != nil {
		return s
	}
	s := &source{Name: name, wake: make(chan struct{}, 1)}
	s.node, s.part, _ = strings.Cut(name, ".")
	s.key = c.logs.resolve(s.node)
	_, first := lostLines(name)
	switch {
	case s.part != "" && c.logs[name] != nil && c.logs[name].Same == "": // stored data may give each copy its own position
		s.key = name
	case first > 0:
		c.logs[name] = &position{Seq: first - 1}
		if p := c.logs[branch(s.key, first)]; p != nil {
			c.logs[name] = &position{Seq: p.Seq, Time: p.Time, Node: p.Node}
		}
		s.key = name
	}
	c.logs.of(s.key)
	c.sources[name] = s
	return s
}

// branch returns the name under which a log's position is saved when the log loses the lines from
// first onward.
func branch(log string, first uint64) string { return log + "." + strconv.FormatUint(first, 10) }

// After implements search.Consumer.
func (c *Counter) After(log search.Log) uint64 {
	oldest, _, _ := store.Extent(log.Dir) // 0 where the log is not there yet
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.source(log.Name)
	s.Log = log
	after := c.resume(s)
	for _, h := range c.logs[s.key].Holes {
		// A hole within the log itself consists of unreadable lines, and is not retried at each
		// start.
		if h.Last >= oldest && (s.part != "" || h.First <= max(oldest, 1)) {
			return min(after, h.First-1)
		}
	}
	return after
}

// follow advances the log's position past an event, and reports whether the event is new. A log
// that lost its newest lines and grew again repeats some sequence numbers; the new lines are
// recognized by being newer than all others.
func (c *Counter) follow(s *source, e *search.Event, sum uint32) bool {
	if !s.begun {
		s.begun = true
		c.identify(s, e)
	}
	c.noteBackfill(s, e)
	p := c.logs[s.key]
	if e.Seq <= p.Seq {
		if p.fill(e) {
			return true
		}
		if e.Time <= p.Time || s.part != "" {
			return false
		}
		c.logs[branch(s.key, e.Seq)] = p.split(e.Seq)
	}
	if e.Seq > p.Seq+1 {
		p.Holes = append(p.Holes, hole{First: p.Seq + 1, Last: e.Seq - 1, From: p.Time, To: e.Time})
	}
	p.Seq, p.Sum, p.Time = e.Seq, sum, max(p.Time, e.Time)
	if string(e.Node) != p.Node {
		p.Node = string(e.Node)
	}
	return true
}

// noteBackfill saves a backfill's progress under its own name too. Builds before 3502447a look for it
// there. It is kept so that stored data keeps its form.
func (c *Counter) noteBackfill(s *source, e *search.Event) {
	if s.key == s.Name || !strings.HasPrefix(s.part, "past-") {
		return
	}
	p := c.logs.of(s.Name)
	p.Same, p.Seq, p.Time = s.key, max(p.Seq, e.Seq), max(p.Time, e.Time)
}

// fill takes an event's line out of the holes, and reports whether it was in one.
func (p *position) fill(e *search.Event) bool {
	i := slices.IndexFunc(p.Holes, func(h hole) bool { return h.First <= e.Seq && e.Seq <= h.Last })
	if i < 0 {
		return false
	}
	h, rest := p.Holes[i], make([]hole, 0, 2)
	if h.First < e.Seq {
		rest = append(rest, hole{First: h.First, Last: e.Seq - 1, From: h.From, To: e.Time})
	}
	if e.Seq < h.Last {
		rest = append(rest, hole{First: e.Seq + 1, Last: h.Last, From: e.Time, To: h.To})
	}
	p.Holes = slices.Replace(p.Holes, i, i+1, rest...)
	return true
}

// split returns the position for the lines from first onward, which the log has lost.
func (p *position) split(first uint64) *position {
	lost := &position{Seq: p.Seq, Time: p.Time, Node: p.Node}
	if i := slices.IndexFunc(p.Holes, func(h hole) bool { return h.First > first }); i >= 0 {
		p.Holes, lost.Holes = p.Holes[:i], slices.Clone(p.Holes[i:])
	}
	return lost
}

// adoptOwn carries over the position of the node's own log if the node has a new ID.
func (c *Counter) adoptOwn() {
	self, before := c.cfg.Self, c.history.Own
	if self == "" || self == before {
		return
	}
	if before != "" && c.logs[self] == nil {
		c.logs.of(before).Own = true
		c.logs[self] = &position{Same: c.logs.resolve(before)}
		c.history.Epoch, c.history.Restored = 0, 0 // it may have the state of an earlier time
	}
	c.logs.of(self).Own = true
	c.history.Own, c.now.changed = self, true
}

// guessOwn finds the node's own log in stored data that does not name it. It is the log
// whose Heard was never set.
func (c *Counter) guessOwn() (own string) {
	if c.logs[c.cfg.Self] != nil {
		return c.cfg.Self
	}
	for name, p := range c.logs {
		if p.Heard == 0 && !strings.Contains(name, ".") && (own == "" || p.Time > c.logs[own].Time) {
			own = name
		}
	}
	return own
}

// identify checks whether the first event of an unknown node is a line of a known log. A node that
// rejoins has a new ID, and may have kept its log.
func (c *Counter) identify(s *source, e *search.Event) {
	p := c.logs[s.key]
	if s.key != s.node || p.Seq > 0 || len(e.Line) == 0 {
		return
	}
	view := c.cfg.View()
	_, isMember := view.Node(s.node)
	for _, other := range c.sources {
		_, bothMembers := view.Node(other.node)
		whole := other.key == c.logs.resolve(other.node)
		if !whole || c.logs[other.key].Seq == 0 || isMember && bothMembers || !hasLine(other.Dir, e) {
			continue
		}
		p.Same = other.key
		for _, part := range c.sources {
			if part.key == s.node {
				part.key = p.Same
			}
		}
		c.now.changed = true
		return
	}
}

// hasLine reports whether the log in dir has the event's line. Each line has the hash of the one before.
func hasLine(dir string, e *search.Event) bool {
	r := store.NewReader(dir, e.Seq-1)
	defer r.Close()
	line, _, err := r.Next()
	return err == nil && bytes.Equal(line, e.Line)
}
