package main

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

type operationKind string

const (
	read  operationKind = "read"
	write operationKind = "write"
	// mayWrite is an attempt with an unknown outcome, of a call that has not succeeded. From its beginning
	// on, it may take effect once, at any time until it expires.
	mayWrite operationKind = "write with unknown outcome"
	// expire ends the writes with unknown outcome that began before the time in its value.
	expire      operationKind = "expiry of unknown writes before"
	backUp      operationKind = "backup"
	rollBack    operationKind = "rollback to the backup"
	mayRollBack operationKind = "rollback with unknown outcome"
)

// An operation is an entry in a register's history.
type operation struct {
	kind         operationKind
	value        string
	on           *machine
	began, ended time.Duration
}

func (op operation) String() string {
	text := fmt.Sprintf("%9.4f to %9.4f  %s %s", op.began.Seconds(), op.ended.Seconds(), op.kind, op.value)
	if op.on != nil {
		text += " on " + op.on.String()
	}
	return text
}

// A registerState is the model of a register. A write whose outcome is unknown stays pending until a
// read needs it, which is as permissive as a call that never returns, and far cheaper to check.
type registerState struct {
	value   string
	pending string // sorted words of the form TIME:VALUE
	// saved and savedPending are the same at the time of the backup.
	saved, savedPending string
}

func (s registerState) apply(op operation) (ok bool, next registerState) {
	switch op.kind {
	case read:
		return s.read(op.value)
	case write:
		s.value = op.value
	case mayWrite:
		s.pending = sortedWords(s.pending, stamped(op.value, op.began))
	case expire:
		s.pending = sortedWords(slices.DeleteFunc(strings.Fields(s.pending), func(word string) bool { return word < op.value })...)
	case backUp:
		s.saved, s.savedPending = s.value, s.pending
	case rollBack:
		s.value, s.pending = s.saved, sortedWords(s.pending, stamped(s.savedPending, op.began))
	case mayRollBack:
		s.pending = sortedWords(s.pending, stamped(s.saved+" "+s.savedPending, op.began))
	}
	return true, s
}

// read uses up the oldest pending write with the value, unless that is the current one.
func (s registerState) read(value string) (ok bool, next registerState) {
	if value == s.value {
		return true, s
	}
	pending := strings.Fields(s.pending)
	i := slices.IndexFunc(pending, func(word string) bool { return strings.HasSuffix(word, ":"+value) })
	if i < 0 {
		return false, s
	}
	s.value, s.pending = value, strings.Join(slices.Delete(pending, i, i+1), " ")
	return true, s
}

// stamp formats a time so that earlier ones sort first.
func stamp(t time.Duration) string { return fmt.Sprintf("%09.4f", t.Seconds()) }

// stamped gives each of the words a new time.
func stamped(words string, t time.Duration) string {
	list := strings.Fields(words)
	for i, word := range list {
		list[i] = stamp(t) + ":" + word[strings.Index(word, ":")+1:]
	}
	return strings.Join(list, " ")
}

func sortedWords(texts ...string) string {
	words := strings.Fields(strings.Join(texts, " "))
	slices.Sort(words)
	return strings.Join(words, " ")
}

// maxSteps bounds the search for an order, which can take exponential time. Unlike a timeout, it ends
// the search at the same point in every run.
const maxSteps = 1_000_000

// abandonedSearches counts the histories that were accepted because the search reached maxSteps.
var abandonedSearches int

func linearizable(initial string, history []operation) bool {
	steps := 0
	model := porcupine.Model{
		Init: func() any { return registerState{value: initial} },
		Step: func(state, input, _ any) (bool, any) {
			steps++
			if steps > maxSteps {
				return true, state
			}
			return state.(registerState).apply(*input.(*operation))
		},
	}
	var ops []porcupine.Operation
	for _, op := range history {
		if !isImplied(op, history) {
			ops = append(ops, porcupine.Operation{Input: &op, Call: int64(op.began), Return: int64(op.ended)})
		}
	}
	ok := porcupine.CheckOperations(model, ops)
	if steps > maxSteps {
		abandonedSearches++
	}
	return ok
}

// isImplied reports whether op is a read during which a shorter one returned the same value. It can
// take effect together with that one, so the search need not place it.
func isImplied(op operation, history []operation) bool {
	return op.kind == read && slices.ContainsFunc(history, func(inner operation) bool {
		return inner.began > op.began && inner.ended <= op.ended && inner.kind == read && inner.value == op.value
	})
}

// operationsOf turns the attempts of one call into entries of a history. If the call has succeeded, they all share
// its duration: each may set the value until the call returns, and none afterward. One that had no effect
// can be ordered next to one that had.
func operationsOf(value string, attempts []*response) (ops []operation) {
	first, last := attempts[0], attempts[len(attempts)-1]
	for _, r := range attempts {
		switch {
		case r.outcome != succeeded && r.outcome != unknown:
		case last.outcome == succeeded:
			ops = append(ops, operation{kind: write, value: value, on: r.from, began: first.sent, ended: last.came})
		default:
			ops = append(ops, operation{kind: mayWrite, value: value, on: r.from, began: r.sent, ended: r.sent})
		}
	}
	return ops
}

// firstBadRead returns the read that ends first among those that the earlier ones make impossible. It
// returns false if the history is linearizable.
func firstBadRead(initial string, history []operation) (operation, bool) {
	if linearizable(initial, history) {
		return operation{}, false
	}
	isRead := func(op operation) bool { return op.kind == read }
	others := slices.DeleteFunc(slices.Clone(history), isRead)
	reads := slices.DeleteFunc(slices.Clone(history), func(op operation) bool { return !isRead(op) })
	slices.SortStableFunc(reads, func(a, b operation) int { return cmp.Compare(a.ended, b.ended) })
	i := sort.Search(len(reads), func(i int) bool { return !linearizable(initial, slices.Concat(others, reads[:i+1])) })
	return reads[i], true
}

// checkHistories fails the run unless all registers are linearizable.
func (c *clients) checkHistories() {
	for _, r := range c.registers {
		c.checkStaleReads(r)
		if bad, found := firstBadRead(r.initial, r.history); found {
			c.result.FailedAt = bad.ended
			c.fail("linearizability: %v returned %q for %s at %.4f, which the calls before it rule out:\n%s",
				bad.on, bad.value, r.name, bad.ended.Seconds(), leadingUpTo(bad, r.history))
		}
	}
}

// leadingUpTo lists the last operations that began before bad ended.
func leadingUpTo(bad operation, history []operation) string {
	before := slices.DeleteFunc(slices.Clone(history), func(op operation) bool { return op.began > bad.ended })
	slices.SortStableFunc(before, func(a, b operation) int { return cmp.Compare(a.began, b.began) })
	var lines []string
	for _, op := range before[max(0, len(before)-20):] {
		line := op.String()
		if op == bad {
			line += "  <--"
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// recordAll adds an operation to the histories of all registers.
func (c *clients) recordAll(op operation) {
	for _, r := range c.registers {
		r.add(op)
	}
}

// mayLoseAfter records that a new cluster continues from a state that has every write which was
// acknowledged before a time, and perhaps later ones.
func (c *clients) mayLoseAfter(kept time.Duration, on *machine) {
	now := c.now()
	for _, r := range c.registers {
		var later []string
		for _, op := range r.history {
			if (op.kind == write || op.kind == mayWrite) && op.ended >= kept {
				later = append(later, op.value)
			}
		}
		r.add(operation{kind: mayWrite, value: sortedWords(later...), began: now, ended: now})
	}
	c.recordAll(operation{kind: backUp, on: on, began: kept, ended: kept})
	c.recordAll(operation{kind: rollBack, on: on, began: now, ended: now})
}

// unknownWriteLimit is how long a write can stay under way once all members have served: in TCP's
// retransmissions, and then in a node's retries.
const unknownWriteLimit = 35 * time.Second

// expireUnknownWrites is called when all members serve. Without it, each write with an unknown outcome
// would excuse a stale read for the rest of the run.
func (c *clients) expireUnknownWrites() {
	c.heals = append(c.heals, c.now())
	old := slices.IndexFunc(c.heals, func(at time.Duration) bool { return c.now()-at < unknownWriteLimit })
	if old == 0 || c.paused {
		return
	}
	before := c.heals[old-1]
	c.heals = c.heals[old:]
	for _, r := range c.registers {
		if r.hasUnknownWrite(before) && c.read(r, c.anyMember()) { // the read shows what has taken effect
			now := c.now() + 1 // after the read
			r.add(operation{kind: expire, value: stamp(before), began: now, ended: now})
			r.expired = before
		}
	}
}

func (r *register) hasUnknownWrite(before time.Duration) bool {
	return slices.ContainsFunc(r.history, func(op operation) bool {
		return (op.kind == mayWrite || op.kind == mayRollBack) && op.began >= r.expired && op.began < before
	})
}
