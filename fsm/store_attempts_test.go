package fsm_test

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// An attemptDriver sends attempts of one setter call.
type attemptDriver struct {
	*driver
	sent byte
}

// A sentAttempt has been accepted by a node, and has not arrived in the log yet.
type sentAttempt struct {
	key fsm.ReqKey
	fsm.Attempt
}

func newAttemptDriver(t *testing.T) *attemptDriver {
	d := &driver{Machine: fsm.New(), t: t, time: start}
	g := genesis()
	g.ClusterVersion = fsm.VersionAttempts
	d.ok(g)
	return &attemptDriver{driver: d}
}

func (d *attemptDriver) accept(number uint32) sentAttempt {
	d.sent++
	return sentAttempt{fsm.ReqKey{0: 7, fsm.CallHashSize: d.sent}, fsm.Attempt{Accepted: d.Index(), Term: 1, Number: number}}
}

// want applies an attempt, and checks whether it was "applied", was a "repeat", or was refused as "late" or "forgotten".
func (d *attemptDriver) want(a sentAttempt, want string) {
	d.t.Helper()
	r := d.with(a.key, fsm.Meta{Attempt: &a.Attempt}, fsm.PruneAudit{})
	got := map[*awstypes.Error]string{nil: "applied", fsm.ErrLateAttempt: "late", fsm.ErrForgottenAttempt: "forgotten"}[r.Err]
	if r.Repeat != nil {
		got = "repeat"
	}
	if got != want {
		d.t.Errorf("%+v: got %s (%+v), want %s", a.Attempt, got, r, want)
	}
}

func (d *attemptDriver) writeOther() {
	d.sent++
	d.with(fsm.ReqKey{9, d.sent}, fsm.Meta{}, fsm.PruneAudit{})
}

func TestAttempts(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(d *attemptDriver){
		"an overtaken attempt without a number": func(d *attemptDriver) {
			first := d.accept(0)
			d.want(d.accept(0), "applied")
			d.want(first, "repeat")
		},
		"an overtaken attempt with a number": func(d *attemptDriver) {
			first := d.accept(1)
			d.want(d.accept(2), "applied")
			d.want(first, "late")
		},
		"the first attempt overtakes the retry": func(d *attemptDriver) {
			first, second := d.accept(1), d.accept(2)
			d.want(first, "applied")
			d.want(second, "repeat")
		},
		"a proxy delivers the first attempt late": func(d *attemptDriver) {
			d.want(d.accept(2), "applied")
			d.want(d.accept(1), "late")
		},
		"a later attempt was only answered": func(d *attemptDriver) {
			d.want(d.accept(0), "applied")
			second, third := d.accept(0), d.accept(0)
			third.Answered = true
			d.want(third, "applied")
			d.want(second, "late")
			d.want(d.accept(0), "applied")
		},
		"an answer does not hide the change": func(d *attemptDriver) {
			first, second, third := d.accept(0), d.accept(0), d.accept(0)
			d.want(first, "applied")
			second.Answered = true
			d.want(second, "applied")
			d.want(third, "repeat")
		},
		"calls reuse the invocation ID": func(d *attemptDriver) {
			for _, number := range []uint32{1, 1, 0, 2, 0} {
				d.want(d.accept(number), "applied")
			}
		},
		"after a retry, only one call with that ID needs a retry": func(d *attemptDriver) {
			d.want(d.accept(2), "applied")
			d.want(d.accept(1), "late")
			d.want(d.accept(2), "applied")
			d.want(d.accept(1), "applied")
		},
		"a key without a call's hash matches only as a whole": func(d *attemptDriver) {
			other := d.accept(1)
			other.Term = 0
			d.want(d.accept(2), "applied")
			d.want(other, "applied")
		},
		"a snapshot": func(d *attemptDriver) {
			first := d.accept(0)
			d.want(d.accept(0), "applied")
			d.want(d.accept(2), "applied")
			var saved bytes.Buffer
			if err := d.Snapshot().Persist(&saved); err != nil {
				d.t.Fatal(err)
			}
			d.Machine = fsm.New()
			if err := d.Restore(&saved); err != nil {
				d.t.Fatal(err)
			}
			d.want(first, "repeat")
			d.want(d.accept(1), "late")
		},
		"a root key rotation": func(d *attemptDriver) {
			applied := d.accept(1)
			d.want(applied, "applied")
			before := d.accept(1)
			d.ok(fsm.RotateRoot{})
			d.ok(fsm.OfferRoot{ID: root1})
			d.ok(fsm.NodeRoot{NodeID: "node-a", ID: root1})
			d.ok(fsm.NodeRoot{NodeID: "node-b", ID: root1})
			d.ok(useRoot(root1, 1, 2))
			d.want(before, "late")
			d.want(applied, "repeat")
			after := d.accept(1)
			after.Term = 2
			d.want(after, "applied")
		},
		"a rollback": func(d *attemptDriver) {
			backup, before := d.Snapshot(), d.accept(1)
			d.want(before, "applied")
			d.ok(fsm.RestoreState{Restore: restoreID, Parts: d.stage(backup, restoreID)})
			d.want(before, "forgotten")
			d.want(d.accept(1), "applied")
		},
		"the retry's record has expired": func(d *attemptDriver) {
			first := d.accept(0)
			d.want(d.accept(0), "applied")
			for range 3 {
				d.time += 2 * fsm.OnceAge
				d.want(first, "forgotten")
				d.writeOther()
			}
			d.want(first, "forgotten")
			if n := d.TableSizes()["once"]; n != 2 {
				d.t.Errorf("%d records are kept, want the newest expired one and the current one", n)
			}
		},
		"concurrent writes in a new cluster, and after a quiet time": func(d *attemptDriver) {
			for range 3 {
				a := d.accept(1)
				d.time += 2 * fsm.OnceAge
				d.writeOther()
				d.want(a, "applied")
			}
		},
	} {
		t.Run(name, func(t *testing.T) { play(newAttemptDriver(t)) })
	}
}

func TestAttemptBeforeAFullTable(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	d := newAttemptDriver(t)
	first := d.accept(0)
	d.want(d.accept(0), "applied")
	d.BulkOnce(200_000, func(i int) (k fsm.ReqKey) {
		binary.BigEndian.PutUint64(k[8:], uint64(i+1))
		return k
	})
	recent := d.accept(0)
	d.writeOther()
	d.want(first, "forgotten")
	d.want(recent, "applied")
}

// The encoding is in the log, so it must never change.
func TestAttemptEncoding(t *testing.T) {
	t.Parallel()
	cmd := command(t, fsm.ReqKey{1}, fsm.Meta{Attempt: &fsm.Attempt{Accepted: 9, Term: 2, Number: 3, Answered: true}}, fsm.PruneAudit{})
	if want := "\x82\xa2\x01\x00\x07\xa4\x01\x09\x02\x02\x03\x03\x04\xf5\xa0"; string(cmd.Body) != want {
		t.Errorf("got %x, want %x", cmd.Body, want)
	}
}
