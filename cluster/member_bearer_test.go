package cluster_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func (c *testCluster) joinWithBearer(token string, pin [32]byte) error {
	cfg := c.joinConfig("", 0)
	cfg.Bearer = &cluster.Bearer{Token: token, Pin: pin}
	return cluster.JoinCluster(c.t.Context(), cfg)
}

func wantInvalidToken(t *testing.T, err error) {
	t.Helper()
	if refusal, ok := errors.AsType[*awstypes.Error](err); !ok || refusal.Code != awstypes.CodeTokenInvalid {
		t.Errorf("got %v, want %s", err, awstypes.CodeTokenInvalid)
	}
}

func TestBearerTokensAreRefusedByDefault(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		wantInvalidToken(t, c.joinWithBearer("good", pinOf(t, c.token(nil))))
	})
}

func TestJoinWithBearerToken(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var ticket atomic.Value
		var calls atomic.Int64
		c := newCluster(t, 1, all(shortIntervals, func(_ int, cfg *cluster.Config) {
			cfg.Vouch = func(_ context.Context, a cluster.Applicant) (string, error) {
				calls.Add(1)
				if a.Token != "good" || a.Address != "joining.example:7777" {
					return "", &awstypes.Error{Code: awstypes.CodeTokenInvalid}
				}
				return ticket.Load().(string), nil
			}
		}))
		c.ready()
		token := c.token(nil)
		ticket.Store(strings.Split(token, ".")[2])

		if err := c.joinWithBearer("good", [32]byte{1}); !errors.Is(err, trust.ErrRefused) || calls.Load() != 0 {
			t.Errorf("with another pin: got %v, and the server saw %d tokens", err, calls.Load())
		}
		wantInvalidToken(t, c.joinWithBearer("bad", pinOf(t, token)))
		if err := c.joinWithBearer("good", pinOf(t, token)); err != nil {
			t.Error(err)
		}
		if nodes := c.view(0).Nodes(); len(nodes) != 2 {
			t.Errorf("%d members, want 2", len(nodes))
		}
	})
}
