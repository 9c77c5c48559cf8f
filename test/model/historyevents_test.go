package model_test

import (
	"fmt"
	"time"
)

// jump moves the clock by some hours, or to a scheduled change, which must not happen any earlier.
func (h *history) jump(due int64) {
	d := h.Int64N(6 * hour)
	exact := due > h.now && h.IntN(3) == 0
	if exact {
		d = due - h.now - 1
	}
	h.trace = append(h.trace, fmt.Sprintf("%d ms pass; next change at %d", d, due-h.now))
	h.advance(d)
	if exact {
		time.Sleep(2 * time.Second) // the scheduler gets a chance to be early
		h.compare(false, h.subjects...)
		h.advance(1)
	}
}

func (h *history) fillUp(s subject) {
	for p, more := s.fill(); more; p, more = s.fill() {
		h.run(h.IntN(3), p)
		h.advance(second)
	}
	h.compare(false, s)
}

func (h *history) snapshot() {
	for _, node := range h.c.Nodes {
		if err := node.Snapshot(h.t.Context()); err != nil {
			h.fatalf("writing a snapshot: %v", err)
		}
	}
	h.reach("snapshot")
}

func (h *history) restartAll() {
	h.trace = append(h.trace, "all nodes restart")
	for node := range h.c.Nodes {
		h.c.StopAbruptly(node)
	}
	for node := range h.c.Nodes {
		h.c.Start(node)
	}
	h.c.Ready()
	h.compare(true, h.subjects...)
	h.reach("restart of all nodes")
}

// stopLeaderUnder stops the leader while a call goes through another node, and starts it again after
// it has missed some calls.
func (h *history) stopLeaderUnder(s subject) {
	leader, stopped := h.c.Leader(), make(chan struct{})
	h.trace = append(h.trace, fmt.Sprintf("the leader, node %d, stops", leader))
	go func() {
		defer close(stopped)
		h.c.StopAbruptly(leader)
	}()
	p := s.draw()
	apply := p.apply
	p.apply = func(answer obj) {
		<-stopped // before the nodes are compared
		if apply != nil {
			apply(answer)
		}
	}
	h.run((leader+1)%3, p)
	for range 4 {
		h.run((leader+1+h.IntN(2))%3, s.draw())
		h.compare(false, s)
		h.advance(second)
	}
	h.c.Start(leader)
	h.c.Ready()
	h.compare(false, h.subjects...)
	h.reach("leader stopped")
}
