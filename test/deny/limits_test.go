package deny_test

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/apis"
)

// characters have one, two and four bytes in UTF-8, and the last has six in JSON.
var characters = []string{"a", "é", "𠀀", "\x01"}

// TestNoLimitGivesAServerError grows each member of each call to its limit and past it: alone, and with
// the members before it at their limits. Except in a full run, only "é" goes into every member, and the
// other characters, numbers and blobs into a sample.
func TestNoLimitGivesAServerError(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for service, table := range readTables(t) {
		t.Run(service, func(t *testing.T) {
			t.Parallel()
			w, done, random := newWorld(t), map[string]bool{}, rand.New(rand.NewPCG(sweep.Seed(t), 0))
			for _, r := range table {
				if r.body = w.expand(r.body); r.variable != "" {
					w.vars[r.variable] = r.body
					continue
				}
				if name := r.service + ":" + r.op; !done[name] && (r.service != "kms" || service == "kms") {
					done[name] = true
					w.probe(r, random)
				}
				if r.needs[0].exempt["all"] == "" {
					w.succeed(r)
				}
			}
		})
	}
}

// A prober sends variants of one call, each to the same state.
type prober struct {
	*world
	row    row
	who    testkit.Caller
	state  bytes.Buffer
	index  uint64
	random *rand.Rand
	// outcomes has the results of try, by the hash of the body.
	outcomes map[uint64]string
}

var bodySeed = maphash.MakeSeed()

func (w *world) probe(r row, random *rand.Rand) {
	if body, ok := exemptBodies[r.op]; ok {
		r.body = w.expand(body)
	}
	if r.op == "CreateKMIPClient" { // otherwise each variant generates an RSA key
		w.Apply(w.t, fsm.SetKMIPAuthority{Authority: fsm.KMIPAuthority{Current: *must(must(kmipcert.NewAuthority(w.Now())).Seal(w.Keyring))}})
	}
	p := &prober{world: w, row: r, random: random, who: w.prepare(r, unrelated), outcomes: map[uint64]string{}}
	w.Prune(w.t)
	if err := w.Machine.Snapshot().Persist(&p.state); err != nil {
		w.t.Fatal(err)
	}
	p.index = w.Machine.Index()
	if r.service == "kmip" {
		p.probeKMIP()
		return
	}
	p.probeBody(p.parse(r.body))
	for _, body := range otherForms[r.op] {
		if body[0] != '"' {
			p.row.op, body, _ = strings.Cut(body, " ")
			clear(p.outcomes)
		}
		request := p.parse(w.expand(body))
		if got := p.try("another form", request); got != "" {
			w.t.Errorf("%s %s: %s", r.op, body, got)
		}
		p.probeBody(request)
	}
}

func (p *prober) probeBody(request any) {
	template := p.template(request)
	for _, character := range characters {
		fullest, all := request, dimensions(template, character)
		if character != "é" && !sweep.Full() && len(all) > 0 {
			all = all[p.random.IntN(len(all)):][:1]
		}
		for _, d := range all {
			try := func(base any) func(int) string {
				return func(n int) string {
					return p.try(fmt.Sprintf("%s with %d (%+q)", d.name, n, character), d.set(base, n))
				}
			}
			n, ok := search(d.sizes, d.offset, try(request))
			if !ok {
				continue
			}
			if n, ok = search([]int{sweep.Size(n, min(n, 0)), n}, d.offset, try(fullest)); ok {
				fullest = d.set(fullest, n)
			}
		}
	}
}

// try returns the error of a call, or "" if it succeeds.
func (p *prober) try(what string, request any) string {
	r := p.row
	r.body = p.format(request)
	hash := maphash.String(bodySeed, r.body)
	if _, known := p.outcomes[hash]; !known {
		p.outcomes[hash] = p.outcome(what, r)
	}
	return p.outcomes[hash]
}

func (p *prober) outcome(what string, r row) string {
	a := p.send(r, p.who)
	if a.Refusal != nil && a.Refusal.Code == awstypes.CodeThrottling {
		p.Advance(time.Second)
		a = p.send(r, p.who)
	}
	p.undo()
	api := apis.Served.Describe(r.service)
	switch {
	case a.Err == nil && a.Refusal == nil:
		return ""
	case a.Err != nil || api.ErrorInfo(api.RenameError(a.Refusal).Code).Status >= http.StatusInternalServerError:
		p.t.Errorf("%s, %s: %v, %v", r.op, what, a.Refusal, a.Err)
		return "server error"
	}
	return a.Refusal.Code + ": " + a.Refusal.Message
}

func (p *prober) undo() {
	if p.Machine.Index() == p.index {
		return
	}
	p.Machine = fsm.New()
	if err := p.Machine.Restore(bytes.NewReader(p.state.Bytes())); err != nil {
		p.t.Fatal(err)
	}
}

var statedLimit = regexp.MustCompile(`(less|greater) than or equal to (\d+)`)

// search tries the sizes, the limits that errors state, and both sides of each size at which the error
// code changes. It thereby also finds the limits that only the state machine has. A member of size n has
// the length offset+n. The result is the largest size that succeeded.
func search(sizes []int, offset int, try func(int) string) (largest int, ok bool) {
	codes, ceiling := map[int]string{}, slices.Max(sizes)
	var visit func(int)
	visit = func(n int) {
		if _, seen := codes[n]; seen || n < sizes[0] || n > ceiling {
			return
		}
		outcome := try(n)
		codes[n], _, _ = strings.Cut(outcome, ":")
		if outcome == "" && (!ok || n > largest) {
			largest, ok = n, true
		}
		if stated := statedLimit.FindStringSubmatch(outcome[max(0, len(outcome)-500):]); stated != nil {
			limit, past := must(strconv.Atoi(stated[2]))-offset, -1
			if stated[1] == "less" && n > limit {
				ceiling, past = limit+1, 1
			}
			visit(limit)
			visit(limit + past)
		}
	}
	for _, n := range sizes {
		visit(n)
	}
	for tried := 0; tried < len(codes); {
		tried = len(codes)
		sorted := slices.Sorted(maps.Keys(codes))
		for i, high := range sorted[1:] {
			if low := sorted[i]; codes[low] != codes[high] {
				visit(low + (high-low)/2)
			}
		}
	}
	return largest, ok
}
