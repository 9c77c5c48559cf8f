package server_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	wire "github.com/kmsd/kmsd/wire/kms"
)

// A writeFault delays a step of the writes on one node.
type writeFault struct {
	handler func(context.Context, *service.Request) error // replaces CreateKey
	propose func()
	audit   func(context.Context) error
}

type faultyPipeline struct {
	service.Cluster
	service.AuditLog
	fault atomic.Pointer[writeFault]
}

func (p *faultyPipeline) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, uint64, error) {
	if delay := p.fault.Load().propose; delay != nil {
		delay()
	}
	return p.Cluster.Propose(ctx, cmd)
}

func (p *faultyPipeline) Append(ctx context.Context, r *audit.Record) error {
	if hang := p.fault.Load().audit; hang != nil {
		return hang(ctx)
	}
	return p.AuditLog.Append(ctx, r)
}

func runWithFaultyLeader(t *testing.T, fault *writeFault, test func(t *testing.T, c *testcluster.Cluster, lead int)) {
	t.Parallel()
	var pipelines []*faultyPipeline
	adjust := func(cfg *service.Config) {
		p := &faultyPipeline{Cluster: cfg.Cluster, AuditLog: cfg.AuditLog}
		p.fault.Store(new(writeFault))
		pipelines = append(pipelines, p)
		cfg.Cluster = p
		cfg.AuditLog = p
		cfg.DuePoll = time.Second
		if fault.handler != nil {
			replaceCreateKey(cfg, fault.handler)
		}
	}
	testcluster.Run(t, testcluster.Options{AdjustPipeline: adjust}, func(t *testing.T, c *testcluster.Cluster) {
		lead := c.Leader()
		pipelines[lead].fault.Store(fault)
		test(t, c, lead)
		pipelines[lead].fault.Store(new(writeFault))
		time.Sleep(hangTime)
	})
}

const hangTime = 40 * time.Second

func hang() { time.Sleep(hangTime) }

func awaitDeadline(ctx context.Context) error {
	<-ctx.Done()
	return awstypes.ErrUnavailable
}

func TestLeaderWhoseWritesHangStepsDown(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for name, fault := range map[string]*writeFault{
		"a lock before the log": {propose: hang},
		"the audit log":         {audit: awaitDeadline},
	} {
		t.Run(name, func(t *testing.T) {
			runWithFaultyLeader(t, fault, func(t *testing.T, c *testcluster.Cluster, lead int) {
				began := time.Now()
				c.Until("a write", func() bool { return c.Try((lead+1)%3, "CreateKey", obj{}) == nil })
				if took := time.Since(began); took > 30*time.Second || c.Leader() == lead {
					t.Errorf("a write after %v, under node %d; node %d hangs", took, c.Leader(), lead)
				}
			})
		})
	}
}

func TestHangAfterHeavyWorkIsNoticed(t *testing.T) {
	sweep.Long(t)
	runWithFaultyLeader(t, &writeFault{propose: hang}, func(t *testing.T, c *testcluster.Cluster, lead int) {
		began := time.Now()
		rsa := obj{"KeySpec": "RSA_2048", "KeyUsage": "SIGN_VERIFY"}
		c.Until("a write", func() bool { return c.Try((lead+1)%3, "CreateKey", rsa) == nil })
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("a write after %v", took)
		}
	})
}

func TestSlowCallsCauseNoElection(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for name, handler := range map[string]func(context.Context, *service.Request) error{
		"a dead key store": func(ctx context.Context, r *service.Request) error {
			return r.Outside(ctx, func() error {
				hang()
				return awstypes.ErrUnavailable
			})
		},
		"heavy work": func(ctx context.Context, r *service.Request) error {
			_, err := service.Heavy(ctx, r, func() (int, error) {
				hang()
				return 0, awstypes.ErrUnavailable
			})
			return err
		},
		"timeouts": func(ctx context.Context, _ *service.Request) error { return awaitDeadline(ctx) },
		"overload": func(context.Context, *service.Request) error {
			time.Sleep(8 * time.Second)
			return awstypes.ErrUnavailable
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithFaultyLeader(t, &writeFault{handler: handler}, func(t *testing.T, c *testcluster.Cluster, lead int) {
				term := c.Nodes[lead].Status().Term
				var calls sync.WaitGroup
				for range 15 {
					calls.Go(func() {
						began := time.Now()
						if err := c.Try((lead+1)%3, "CreateKey", obj{}); err == nil || time.Since(began) < time.Second {
							t.Errorf("the call was not delayed: %v", err)
						}
					})
					time.Sleep(2 * time.Second)
				}
				calls.Wait()
				if s := c.Nodes[lead].Status(); !s.Leads || s.Term != term || s.Stall.For > 0 {
					t.Errorf("the leader of term %d: leads %v in term %d, %+v", term, s.Leads, s.Term, s.Stall)
				}
			})
		})
	}
}

func replaceCreateKey(cfg *service.Config, handler func(context.Context, *service.Request) error) {
	i := slices.IndexFunc(cfg.Operations, func(op *service.Operation) bool { return op.Name == "CreateKey" })
	cfg.Operations[i] = service.Op[wire.CreateKeyRequest, wire.CreateKeyResponse]{
		Traits: cfg.Operations[i].Traits,
		Params: func(*wire.CreateKeyRequest, *audit.Params) {},
		Write: func(ctx context.Context, r *service.Request, _ *wire.CreateKeyRequest) (fsm.Args, *wire.CreateKeyResponse, error) {
			return nil, nil, handler(ctx, r)
		},
		Repeat: func(*service.Request, *fsm.IdempotencyRecord) (*wire.CreateKeyResponse, error) {
			return nil, awstypes.ErrUnavailable
		},
	}.Operation()
}
