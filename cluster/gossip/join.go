package gossip

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// maxPending limits the addresses in one round of join attempts.
	maxPending = 64
	// maxContacts limits the addresses that are contacted concurrently.
	maxContacts = 8
)

// Join exchanges member lists with the members at addrs, each a host:port. It returns how many
// responded, and an error that names the rest. Those are retried in the background until they
// respond, a live member has their address, or Join is called again. Join takes up to a few seconds
// for every 8 addresses. It fails immediately if an address is malformed or there are more than 64.
func (g *Gossip) Join(addrs []string) (int, error) {
	if len(addrs) > maxPending {
		return 0, fmt.Errorf("gossip: %d addresses to join, at most %d", len(addrs), maxPending)
	}
	for _, a := range addrs {
		if !validAddr(a) {
			return 0, fmt.Errorf("gossip: %q is not host:port", a)
		}
	}
	if g.ctx.Err() != nil {
		return 0, ErrClosed
	}
	g.mu.Lock()
	g.pending = map[string]bool{}
	for _, a := range addrs {
		g.pending[a] = true
	}
	g.mu.Unlock()
	n, err := g.contactAll(addrs)
	select {
	case g.kick <- struct{}{}:
	default:
	}
	return n, err
}

func (g *Gossip) contactAll(addrs []string) (int, error) {
	errs := make([]error, len(addrs))
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxContacts)
	for i, a := range addrs {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			errs[i] = g.contact(a)
		})
	}
	wg.Wait()
	n := 0
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, a := range addrs {
		if errs[i] == nil {
			delete(g.pending, a)
			n++
		}
	}
	return n, errors.Join(errs...)
}

// contact exchanges member lists with every IP address that addr resolves to.
func (g *Gossip) contact(addr string) error {
	found, err := lookup(g.ctx, addr)
	if err != nil {
		return fmt.Errorf("gossip: joining %s: %w", addr, err)
	}
	answered := 0
	err = errors.New("no address")
	for _, ap := range found {
		var n int
		n, err = g.list.Join([]string{ap.String()})
		if n > 0 {
			answered++
		}
	}
	if answered == 0 {
		cause := cmp.Or(errors.Unwrap(err), err) // memberlist wraps it in a list of several lines
		return fmt.Errorf("gossip: joining %s: %w", addr, cause)
	}
	return nil
}

// maintain keeps this node's metadata current and retries members that gossip has lost. The retries
// back off exponentially, and Join resets the backoff.
func (g *Gossip) maintain() {
	wait := g.cfg.timing.minRetry
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.kick:
			wait = g.cfg.timing.minRetry
		case <-time.After(wait/2 + rand.N(wait/2+1)):
			g.refresh()
			_, err := g.contactAll(g.missing())
			if err != nil && g.ctx.Err() == nil && g.cfg.Unanswered != nil {
				g.cfg.Unanswered(err)
			}
			wait = min(2*wait, g.cfg.timing.maxRetry)
		}
	}
}

// missing returns the addresses at which a member is expected but none is known to be alive.
func (g *Gossip) missing() []string {
	var peers []string
	if g.cfg.Peers != nil {
		peers = g.cfg.Peers()
	}
	living := g.roster.living()
	living[g.address] = true // even after this node has left
	g.mu.Lock()
	defer g.mu.Unlock()
	wanted := map[string]bool{}
	for a := range g.pending {
		if living[a] {
			delete(g.pending, a)
			continue
		}
		wanted[a] = true
	}
	for _, a := range peers {
		if !living[a] && validAddr(a) {
			wanted[a] = true
		}
	}
	list := make([]string, 0, maxPending)
	for a := range wanted {
		if len(list) < maxPending {
			list = append(list, a)
		}
	}
	return list
}

// refresh sends this node's metadata to the others if it has changed. If the new metadata
// is invalid, that is logged and the old one is kept.
func (g *Gossip) refresh() {
	b, err := g.encodeMeta()
	if err != nil {
		g.log.emit(slog.LevelWarn, err.Error())
		return
	}
	if bytes.Equal(b, *g.meta.encoded.Load()) {
		return
	}
	g.meta.encoded.Store(&b)
	_ = g.list.UpdateNode(time.Millisecond) // only queues the update, so a timeout is expected
}

// encodeMeta returns this node's encoded metadata.
func (g *Gossip) encodeMeta() ([]byte, error) {
	c := wireMeta{Address: g.address, Started: g.started}
	if g.cfg.Meta != nil {
		m := g.cfg.Meta()
		c.APIAddress, c.Version = m.APIAddress, m.Version
	}
	return c.encode()
}
