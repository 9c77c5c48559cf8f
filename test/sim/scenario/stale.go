package main

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// staleTime is the value of the setting, and of kmsd stale-reads start.
	staleTime = 40 * time.Second
	// staleLimit is how soon a node must serve stale reads, including its restart.
	staleLimit = 20 * time.Second
)

func (o *operator) setStaleReads() {
	o.retry("setting stale-reads", func(c *adminclient.Client) error {
		_, err := c.Do(background, admin.SetConfig, &admin.SetConfigRequest{StaleReadsSeconds: new(int(o.staleReads.Seconds()))})
		return err
	})
}

// judgeStale is called for every response.
func (c *clients) judgeStale(req request, r *response) {
	switch m := r.from; {
	case r.outcome != succeeded && r.outcome != refused:
	case !r.stale:
		m.proved = max(m.proved, r.sent)
	case r.outcome == refused:
		c.fail("stale reads: %v has refused %s for good: %s", m, req.operation, r.body)
	case c.staleReads == 0 && !m.started:
		c.fail("stale reads: %v serves them although they are off", m)
	case m.staleEnd != 0 && r.sent > m.staleEnd:
		c.fail("stale reads: %v serves them after its deadline of %.4f", m, m.staleEnd.Seconds())
	default:
		c.result.Calls["succeeded as stale reads"]++
		c.expectRecord(req, r)
	}
}

// checkStaleReads requires that no value was overwritten before the last proof of the node that returned it.
func (c *clients) checkStaleReads(r *register) {
	history := append(slices.Clone(r.history), operation{kind: write, value: r.initial})
	for _, stale := range r.staleReads {
		explains := func(op operation) bool {
			overwritten := slices.ContainsFunc(history, func(later operation) bool {
				return later.kind == write && later.began > op.ended && later.ended < stale.began
			})
			switch op.kind {
			case write:
				return op.value == stale.value && !overwritten
			case mayWrite:
				return slices.Contains(strings.Fields(op.value), stale.value)
			}
			return op.kind == mayRollBack || op.kind == rollBack && !overwritten
		}
		if !slices.ContainsFunc(history, func(op operation) bool { return op.began <= stale.ended && explains(op) }) {
			c.result.FailedAt = stale.ended
			c.fail("stale reads: %v returned %q for %s, which was overwritten before its proof at %.4f:\n%s",
				stale.on, stale.value, r.name, stale.began.Seconds(), leadingUpTo(stale, r.history))
		}
	}
}

// quorumOutage leaves one member alone, and requires it to serve stale reads, but not beyond their deadline.
func quorumOutage(w *world) {
	c := w.clients
	assume := c.newRole()
	time.Sleep(time.Second) // for every member to record a proof with a correct clock
	m := w.victim()
	if reg := pick(c.registers...); !c.write(reg) || !c.read(reg, m) {
		return
	}
	w.injected("quorum outage", "%v is alone", m)
	w.leaveAlone(m)
	c.await(staleLimit, "a node serves no stale reads", func() error { return w.beginStale(m) })
	c.ledger.encryptWithNewest(m)
	session := c.attempt(m, assume, newUUID())
	for end := pick(0, m.staleEnd+3*time.Second); ; time.Sleep(2 * time.Second) {
		for _, reg := range c.registers {
			c.read(reg, m)
		}
		if w.now() > end {
			break
		}
		if m.node() != nil && time.Since(m.process.opened) > 12*time.Second && chance(0.3) {
			pick(kill, powerFailure, restart)(w, m)
		}
	}
	m.staleEnd = 0
	w.repair()
	w.awaitService()
	if m.started {
		w.operator.until("stopping stale reads", func() error { _, err := w.operator.client(m).Do(background, admin.StopStaleReads, nil); return err })
		m.started = false
	}
	c.checkCannotWrite(session)
}

// leaveAlone cuts a member off, perhaps with an uncommitted key, or lets only it return from a power failure.
func (w *world) leaveAlone(m *machine) {
	m.staleEnd = w.now() + (staleTime+2*time.Second)*111/100
	if chance(0.5) {
		isolate(w, m)
		go w.clients.ledger.createKeyOnce(m)
		time.Sleep(400 * time.Millisecond)
		pick(m.kill, m.cutPower, func() {})()
		return
	}
	for _, other := range w.members {
		other.held = other != m
		other.cutPower()
	}
}

// beginStale returns nil once a member serves stale reads. It starts them if the setting is off.
func (w *world) beginStale(m *machine) error {
	if w.staleReads == 0 && !m.started {
		if _, err := w.operator.client(m).Do(background, admin.StartStaleReads, &admin.StartStaleReadsRequest{Seconds: new(int(staleTime.Seconds()))}); err != nil {
			return err
		}
		m.started, m.staleEnd = true, w.now()+staleTime*111/100
	}
	if m.node() == nil || !m.node().Service().ServesStale() {
		return errors.New(m.String())
	}
	if r := w.clients.attempt(m, w.clients.registers[0].read, newUUID()); r.outcome != succeeded {
		return errors.New(string(r.body))
	}
	return nil
}

// encryptWithNewest tries a stale node's newest key of the ledger, which may be uncommitted.
func (l *ledger) encryptWithNewest(m *machine) {
	var newest *fsm.Key
	for key := range m.node().Cluster().ServedState().EachKey() {
		if strings.Contains(key.Description, "ledger") && (newest == nil || key.ModIndex > newest.ModIndex) {
			newest = key
		}
	}
	if newest == nil {
		l.fail("stale reads: %v has none of the ledger's keys", m)
	}
	const plaintext = "c3RhbGU="
	if r := l.attempt(m, kmsRequest("Encrypt", object{"KeyId": newest.ARN(), "Plaintext": plaintext}), newUUID()); r.outcome == succeeded {
		l.ciphertexts = append(l.ciphertexts, ciphertext{newest.ARN(), r.text("CiphertextBlob"), plaintext, r.came})
	}
}

// newRole creates an administrator's role, and returns the call that assumes it.
func (c *clients) newRole() request {
	name, prefix := newUUID(), "arn:aws:iam::"+account
	user := c.newUser(name)
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"` + prefix + ":user/" + name + `"}}}`
	c.require("iam", "CreateRole", object{"RoleName": name, "AssumeRolePolicyDocument": trust})
	c.require("iam", "AttachRolePolicy", object{"RoleName": name, "PolicyArn": "arn:aws:iam::aws:policy/AdministratorAccess"})
	return request{service: "sts", operation: "AssumeRole", input: object{"RoleArn": prefix + ":role/" + name, "RoleSessionName": "app"}, as: user}
}

// writeAs makes a write with the session that AssumeRole has returned.
func (c *clients) writeAs(session *response) *response {
	if session.outcome != succeeded {
		c.fail("%v has issued no session: %v %s", session.from, session, session.body)
	}
	return c.insist(request{
		service: "ssm", operation: "PutParameter", input: object{"Name": "session", "Type": "String", "Value": "1", "Overwrite": true},
		as: server.Credential{ID: session.element("AccessKeyId"), Secret: session.element("SecretAccessKey")}, token: session.element("SessionToken"),
	})
}

// checkCannotWrite allows for the session's expiry, because it lasts only a few minutes.
func (c *clients) checkCannotWrite(session *response) {
	if r := c.writeAs(session); r.code != "AccessDeniedException" && r.code != "ExpiredTokenException" {
		c.fail("stale reads: a write with a stale node's session has this outcome: %v", r)
	}
}
