//go:build bulk

package integration_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A callSummary summarizes calls of one kind. Safe for concurrent use.
type callSummary struct {
	mu           sync.Mutex
	calls, fails int
	slowest      time.Duration
	firstFailure error
}

// time makes a call and records it, unless ctx has ended it.
func (l *callSummary) time(ctx context.Context, call func() error) {
	began := time.Now()
	err := call()
	took := time.Since(began)
	if ctx.Err() != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls++
	l.slowest = max(l.slowest, took)
	if err != nil {
		l.fails++
	}
	if err != nil && l.firstFailure == nil {
		l.firstFailure = fmt.Errorf("at %s: %w", began.UTC().Format(time.TimeOnly), err)
	}
}

// A bulkPhase is what the clients have seen during one part of the job.
type bulkPhase struct {
	name                     string
	took                     time.Duration
	writes, decrypts, probes callSummary
}

// observe runs work beside a steady load of Decrypt calls and readiness probes on every node. It evicts the
// nodes' logs from the page cache meanwhile. The work's context ends if a node exits.
func (c *bulkCluster) observe(name string, work func(context.Context, *bulkPhase)) *bulkPhase {
	p := &bulkPhase{name: name}
	ctx, cancel := context.WithCancel(c.t.Context())
	var observers sync.WaitGroup
	every := func(interval time.Duration, do func()) {
		observers.Go(func() {
			for do(); sleep.For(ctx, interval); {
				do()
			}
		})
	}
	for _, m := range c.members {
		client := c.kms(m, func(o *kms.Options) { o.Retryer = retry.NewStandard() })
		every(20*time.Millisecond, func() {
			p.decrypts.time(ctx, func() error {
				_, err := client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: c.ciphertext})
				return err
			})
		})
		probe := m.newProbe()
		defer probe.close()
		every(pollInterval, func() {
			if !m.runs() {
				cancel()
			}
			p.probes.time(ctx, func() error {
				if !probe.isReady() {
					return fmt.Errorf("%s is not ready", m.name)
				}
				return nil
			})
		})
		every(evictEvery, func() {
			if err := m.evictLog(); err != nil && m.runs() {
				c.t.Errorf("evicting the log of %s: %v", m.name, err)
			}
		})
	}
	began := time.Now()
	work(ctx, p)
	p.took = time.Since(began)
	cancel()
	observers.Wait()
	return p
}

// createSecrets creates secrets through the running nodes, without retries, until there are count or ctx is done.
func (c *bulkCluster) createSecrets(ctx context.Context, p *bulkPhase, clients, count int, value string) {
	var begun atomic.Int64
	var callers sync.WaitGroup
	running := c.alive()
	for i := range clients {
		client := running[i%len(running)].values()
		callers.Go(func() {
			for int(begun.Add(1)) <= count && ctx.Err() == nil {
				body := fields{"Name": fmt.Sprint("secret-", c.secrets.Add(1)), "SecretString": value, "ClientRequestToken": requestToken()}
				x := client.exchange("secretsmanager", "CreateSecret", body)
				p.writes.time(ctx, func() error {
					status, answer, err := x.Ask(ctx, client.web, "https://"+client.m.api, time.Now())
					if err == nil && status != http.StatusOK {
						return fmt.Errorf("%s: %d %s", client.m.name, status, answer)
					}
					return err
				})
			}
		})
	}
	callers.Wait()
}
