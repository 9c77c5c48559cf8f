package xksclient

import (
	"context"
	"crypto/rand"
	"iter"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// watchEvery is the interval between health checks. AWS KMS checks "once every few minutes".
	watchEvery = 2 * time.Minute
	// watchConcurrency is how many proxies are checked at a time.
	watchConcurrency = 16
)

// Watch calls Check with the connected stores every two minutes. When ctx is done, it closes the
// idle connections and returns.
func (c *Client) Watch(ctx context.Context, connected iter.Seq2[*Proxy, error]) {
	defer c.keepOnly(nil)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.Check(ctx, connected)
		}
	}
}

// Check runs a health check on each proxy, and drops the connections of all other stores. A proxy
// that is yielded with an error fails without being contacted. Failures are logged and counted. As
// in AWS, they do not change a store's connection state.
func (c *Client) Check(ctx context.Context, connected iter.Seq2[*Proxy, error]) {
	var (
		asking sync.WaitGroup
		failed atomic.Int64
	)
	slots, stores := make(chan struct{}, watchConcurrency), map[string]bool{}
	for p, err := range connected {
		stores[p.Store] = true
		slots <- struct{}{}
		asking.Go(func() {
			defer func() { <-slots }()
			if err == nil {
				err = c.Health(ctx, p, "KmsHealthCheck", rand.Text())
			}
			if err != nil && ctx.Err() == nil {
				failed.Add(1)
				c.cfg.Logger.Warn("the proxy of a custom key store fails its health check",
					"account", p.Account, "store", p.Store, "proxy", p.Host, "error", err)
			}
		})
	}
	asking.Wait()
	c.unhealthy.Set(float64(failed.Load()))
	c.keepOnly(stores)
}
