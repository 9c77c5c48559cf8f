package main

import (
	"fmt"
	"time"

	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/sim/simrt"
)

const (
	// churnDays exceeds a month, because usage.db remembers each write for 40 days.
	churnDays = 60
	// churnStep is how far the wall and boot clocks advance at once. In between, the nodes run for churnPause.
	churnStep  = 3 * time.Hour
	churnPause = 15 * time.Second
)

var churnSettings = settings{
	size: 3, syncTime: time.Millisecond, sharedBackups: true, backupEvery: day, retention: 7 * day,
}

// runChurn creates and deletes resources at a steady rate, without faults or restarts, and checks that
// the nodes' use of memory and disk levels off.
func (w *world) runChurn() {
	w.settings, w.quiet, w.records = churnSettings, true, nil
	w.createCluster()
	w.awaitService()
	c := w.clients
	c.createRegisters()
	key := c.newKey("stays")
	var days []footprint
	for range churnDays {
		var peak footprint
		for range day / churnStep {
			c.churn(key)
			time.Sleep(churnPause)
			peak = peak.max(w.measure())
			w.skipTime(churnStep - churnPause)
		}
		days = append(days, peak)
	}
	w.quiet = false
	w.checkLevels(days)
	w.finish("")
}

// skipTime lets time pass on the wall and boot clocks, but not for timers.
func (w *world) skipTime(d time.Duration) {
	simrt.JumpClocks(d)
	for _, m := range w.members {
		m.booted = m.booted.Add(-time.Duration(float64(d) / m.rate))
	}
	_ = w.clients.tryWrite(w.leader) // its heartbeats usually come before the leader misses them
}

// churn does one step's work. Every name and policy is new, so that no cache has seen it.
func (c *clients) churn(key string) {
	c.expiringKey(7)
	c.expiringSecret(7)
	c.expiringParameter(7)
	for _, r := range c.registers {
		c.write(r)
		c.read(r, c.anyMember())
		r.history = nil
	}
	name := newUUID()
	c.require("kms", "CreateAlias", object{"AliasName": "alias/" + name, "TargetKeyId": key})
	c.churnUser(name, "alias/"+name)
	c.require("kms", "DeleteAlias", object{"AliasName": "alias/" + name})
	c.receipts, c.canaries, c.logs = nil, nil, nil
}

// churnUser creates a user, who uses a key on all members, directly and in a session, and deletes it.
func (c *clients) churnUser(name, key string) {
	user := c.newUser(name)
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Sid":%q,"Effect":"Allow","Action":"kms:*","Resource":"*"}]}`, name[:8])
	c.require("iam", "PutUserPolicy", object{"UserName": name, "PolicyName": "keys", "PolicyDocument": policy})
	r := c.insist(request{service: "sts", operation: "GetSessionToken", input: object{"Version": "2011-06-15"}, as: user})
	session := useKey(key, server.Credential{ID: r.element("AccessKeyId"), Secret: r.element("SecretAccessKey")})
	session.token = r.element("SessionToken")
	for _, m := range c.members {
		for _, req := range []request{useKey(key, user), session} {
			if r := c.attempt(m, req, newUUID()); r.outcome == refused {
				c.unexpected(req, r)
			}
		}
	}
	c.require("iam", "DeleteUserPolicy", object{"UserName": name, "PolicyName": "keys"})
	c.require("iam", "DeleteAccessKey", object{"UserName": name, "AccessKeyId": user.ID})
	c.require("iam", "DeleteUser", object{"UserName": name})
}
