package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/sim/simnet"
)

const (
	readEvery = time.Second // on average, apart from the reads that follow a write
	// maxCalls limits the calls that the clients begin while others are under way.
	maxCalls = 24
	// maxSweeps limits how often a second all members are read. A member with stale state would otherwise
	// cause reads without end.
	maxSweeps = 60
)

var newUUID = service.NewUUID

// clients call the AWS API on all members, and record the answers for the checks.
type clients struct {
	*world
	endpoint  *simnet.Endpoint
	registers []*register
	ledger    *ledger
	expiring  []*expiring
	receipts  []receipt
	excused   []period        // in which calls may have lost their audit records
	heals     []time.Duration // the times at which all members served, since the last expiry of unknown writes
	second    time.Duration   // the current one
	sweeps    int             // in that second
	activity
}

// An activity is work that can be paused.
type activity struct {
	paused bool
	busy   int // goroutines that are making calls
}

func newClients(w *world) *clients {
	c := &clients{world: w, endpoint: w.net.Endpoint(clientHost)}
	c.ledger = &ledger{clients: c}
	return c
}

func (c *clients) start() {
	c.createRegisters()
	c.ledger.start()
	c.addExpiring()
	go c.repeat(c.writeEvery, func() { c.writeAndRead(pick(c.registers...)) })
	go c.repeat(readEvery, func() { c.read(pick(c.registers...), c.anyMember()) })
	go c.repeat(2*c.writeEvery, c.ledger.step)
}

func (c *clients) repeat(average time.Duration, calls func()) {
	for {
		time.Sleep(rand.N(2 * average))
		if !c.paused && c.busy < maxCalls {
			c.spawn(calls)
		}
	}
}

func (c *clients) spawn(calls func()) {
	c.busy++
	go func() {
		calls()
		c.busy--
	}()
}

// pause returns when no call is under way. No further ones begin until resume.
func (a *activity) pause() {
	a.paused = true
	for a.busy > 0 {
		time.Sleep(50 * time.Millisecond)
	}
}

func (a *activity) resume() { a.paused = false }

// anyMember returns a random member, or else a machine that does not answer.
func (c *clients) anyMember() *machine {
	if len(c.members) == 0 {
		return c.machines[0]
	}
	return pick(c.members...)
}

// call makes up to three attempts on random members, as an SDK behind a load balancer does, and
// returns all responses.
func (c *clients) call(req request) (responses []*response) {
	invocation := newUUID()
	req.timeout = pick(shortTimeout, callTimeout)
	for req.attempt = 1; req.attempt <= 3; req.attempt++ {
		r := c.attempt(c.anyMember(), req, invocation)
		responses = append(responses, r)
		if r.outcome == succeeded || r.outcome == refused {
			break
		}
		time.Sleep(rand.N(200 * time.Millisecond))
	}
	return responses
}

// insist retries until it gets an answer from the cluster, which must be free of faults.
func (c *clients) insist(req request) (r *response) {
	invocation := newUUID()
	c.await(healLimit, req.operation+" gets no answer", func() error {
		r = c.attempt(c.anyMember(), req, invocation)
		if r.outcome != succeeded && r.outcome != refused || r.stale {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	return r
}

// require is like insist, for a call that must succeed.
func (c *clients) require(service, operation string, input object) *response {
	req := request{service: service, operation: operation, input: input}
	r := c.insist(req)
	if r.outcome != succeeded {
		c.unexpected(req, r)
	}
	return r
}

func (c *clients) unexpected(req request, r *response) {
	c.fail("%v answers %s %s with %s", r.from, req.operation, req.about, r.body)
}

// tryWrite makes one attempt of a write that no check looks at.
func (c *clients) tryWrite(m *machine) error { return c.putParameter(m, "heartbeat") }

func parameterWrite(name string) request {
	return request{service: "ssm", operation: "PutParameter", about: "to test the cluster", input: object{
		"Name": name, "Type": "String", "Value": "1", "Overwrite": true,
	}}
}

func (c *clients) putParameter(m *machine, name string) error {
	if r := c.attempt(m, parameterWrite(name), newUUID()); r.outcome != succeeded {
		return fmt.Errorf("a write through %v: %v", m, r)
	}
	return nil
}

// writeAndRead writes a register, and reads it where a stale answer is most likely: on all members,
// at once. One read runs during the write.
func (c *clients) writeAndRead(reg *register) {
	c.spawn(func() {
		time.Sleep(rand.N(pick(10*c.syncTime, time.Second)))
		c.read(reg, c.anyMember())
	})
	if c.write(reg) {
		c.readEverywhere(reg)
	}
}

func (c *clients) readEverywhere(reg *register) {
	if second := c.now().Truncate(time.Second); second != c.second {
		c.second, c.sweeps = second, 0
	}
	c.sweeps++
	if c.sweeps > maxSweeps {
		return
	}
	for _, m := range c.members {
		c.spawn(func() { c.read(reg, m) })
	}
}

// write changes a register, and reports whether that was acknowledged.
func (c *clients) write(reg *register) bool {
	value := reg.next()
	req := reg.write(value)
	req.about = fmt.Sprintf("sets %s to %s", reg.name, value)
	responses := c.call(req)
	for _, op := range operationsOf(value, responses) {
		reg.add(op)
	}
	last := responses[len(responses)-1]
	switch {
	case last.outcome == succeeded:
		reg.acknowledged(value, last)
		c.expectRecord(req, last)
	case last.outcome == refused && last.code != reg.harmless:
		c.unexpected(req, last)
	}
	return last.outcome == succeeded
}

// read reads a register on one machine. If it finds a value that no client has seen, all members must
// have it from then on.
func (c *clients) read(reg *register, m *machine) bool {
	req := reg.read
	req.about, req.value = "reads "+reg.name, reg.parse
	r := c.attempt(m, req, newUUID())
	if r.outcome != succeeded && r.outcome != refused {
		return false
	}
	value, ok := reg.parse(r)
	if !ok {
		c.unexpected(req, r)
	}
	if r.stale {
		reg.staleReads = append(reg.staleReads, operation{kind: read, value: value, on: m, began: r.proved, ended: r.came})
		return false
	}
	reg.add(operation{kind: read, value: value, on: m, began: r.sent, ended: r.came})
	c.expectRecord(req, r)
	if value != reg.seen {
		reg.seen = value
		c.readEverywhere(reg)
	}
	return true
}
