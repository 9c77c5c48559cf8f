package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/sim/simrt"
	"github.com/kmsd/kmsd/wire/admin"
)

// An operator does one thing at a time to the cluster, and retries it until it is done.
type operator struct {
	*world
	working    bool
	problem    error // why the last attempt failed
	backup     savedBackup
	rolledBack time.Duration // when the last attempt of a rollback ended
}

// An action begins in a healthy cluster, before a round's faults. It returns the part that runs during
// the faults, or nil.
type action func(o *operator) (rest func())

var operatorActions = []action{
	rotateRootKey, ageCertificates, resumeAfterJump, switchLeases, leaveAndJoin, loseAndJoin,
	takeBackup, rollBackCluster, restoreNewCluster, recoverCluster, takeOver,
}

func (o *operator) begin(a action) {
	rest := a(o)
	if rest == nil {
		return
	}
	o.working = true
	go func() {
		rest()
		o.working = false
	}()
}

// wait returns when the operator has finished. The cluster must be free of faults.
func (o *operator) wait() {
	o.await(settleLimit, "the operator cannot finish", func() error {
		if o.working {
			return fmt.Errorf("the last error was: %w", o.problem)
		}
		return nil
	})
}

// did counts an action and adds it to the timeline.
func (o *operator) did(kind, format string, args ...any) {
	o.result.Actions[kind]++
	o.event("OPERATOR %s: %s", kind, fmt.Sprintf(format, args...))
}

// client returns a client for a machine's admin socket, with the root user's credentials.
func (o *operator) client(m *machine) *adminclient.Client {
	return must(adminclient.New(adminclient.Config{
		Socket:      m.addr(adminPort),
		Credentials: &adminclient.Credentials{AccessKeyID: o.root.ID, SecretAccessKey: o.root.Secret},
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return o.clients.endpoint.Dial(ctx, addr)
		},
	}))
}

// retry calls f with random members until it succeeds.
func (o *operator) retry(what string, f func(*adminclient.Client) error) {
	o.until(what, func() error { return f(o.client(o.clients.anyMember())) })
}

func (o *operator) until(what string, f func() error) {
	for {
		err := f()
		if err == nil {
			return
		}
		o.problem = fmt.Errorf("%s: %w", what, err)
		o.event("OPERATOR will retry %v", o.problem)
		time.Sleep(between(500*time.Millisecond, 2*time.Second))
	}
}

// unless returns nil if err is a refusal with the code.
func unless(code string, err error) error {
	if refusal, ok := errors.AsType[*adminclient.Error](err); ok && refusal.Code == code {
		return nil
	}
	return err
}

func rotateRootKey(o *operator) func() {
	o.did("root key rotation", "begins")
	return func() {
		o.retry("rotating the root key", func(c *adminclient.Client) error {
			return unless(awstypes.CodeConflict, errorOf(c.Do(background, admin.RotateRootKey, nil)))
		})
	}
}

func switchLeases(o *operator) func() {
	mode := pick(admin.LeasesOff, admin.LeasesOn, admin.LeasesOn)
	o.did("lease mode", "%s", mode)
	return func() { o.setLeases(mode) }
}

func (o *operator) setLeases(mode string) {
	o.retry("setting lease.mode", func(c *adminclient.Client) error {
		_, err := c.Do(background, admin.SetConfig, &admin.SetConfigRequest{LeaseMode: &mode})
		return err
	})
}

const (
	day             = 24 * time.Hour
	certificateLife = 30 * day
)

// ageCertificates moves all clocks ahead by days, until the oldest certificate is due for renewal. Nodes
// notice that when they start. No call is under way, because the cluster forgets request keys too.
func ageCertificates(o *operator) func() {
	o.clients.pause()
	defer o.clients.resume()
	o.awaitService()
	o.clients.checkExpiring()
	jump := certificateLife
	for _, m := range o.members {
		if m.node() == nil {
			return nil
		}
		jump = min(jump, time.Until(m.node().Cluster().Status().CertificateEnds))
	}
	jump -= between(2*day, 8*day)
	if jump > 0 {
		o.did("certificates grow old", "all clocks advance by %.1f days", jump.Hours()/24)
		simrt.JumpClocks(jump)
		if chance(0.5) {
			o.missRenewals()
		}
		if chance(0.6) {
			return resumeAfterJump(o)
		}
	}
	return nil
}

// errorOf drops the response of a call.
func errorOf(_ any, err error) error { return err }
