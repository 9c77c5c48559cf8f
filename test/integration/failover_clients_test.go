//go:build failover

package integration_test

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

const (
	readersPerNode = 2
	writersPerNode = 2 // of each follower
)

// observers are clients that read through every member and write through the followers, in closed
// loops and without retries. They never read what another client writes, because a read of a record
// that is being changed during a crash waits until that change is decided.
type observers struct {
	f       *deployment
	leader  *member // when the clients started
	term    uint64
	ctx     context.Context
	stop    context.CancelFunc
	wg      sync.WaitGroup
	readers []*reader
	since   time.Time // start of the window

	mu           sync.Mutex
	after, first time.Time     // of awaitWrite; guarded by mu
	slowest      time.Duration // of the writes in the window; guarded by mu
}

// startObservers returns once all clients are connected and served.
func (f *deployment) startObservers(leader *member) *observers {
	f.t.Helper()
	s, _ := leader.tryStatus()
	b := &observers{f: f, leader: leader, term: s.Term}
	b.ctx, b.stop = context.WithCancel(context.Background())
	f.t.Cleanup(b.end)
	client := f.kms(leader)
	key, _ := create(f.t, client)
	sealed, err := client.Encrypt(f.t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: []byte("x")})
	must(f.t, "Encrypt", sealed, err)
	for _, m := range f.alive() {
		for range readersPerNode {
			r := &reader{at: m, client: f.kms(m, once)}
			r.ctx, r.stop = context.WithCancel(b.ctx)
			b.readers = append(b.readers, r)
			b.wg.Go(func() { r.run(sealed.CiphertextBlob) })
		}
	}
	for _, m := range f.followers(leader) {
		for range writersPerNode {
			writer := f.kms(m, once)
			key, _ := create(f.t, client)
			b.wg.Go(func() { b.write(writer, key) })
		}
	}
	until(f.t, "the first reads", b.allRead)
	b.awaitWrite(time.Now())
	return b
}

// end stops the clients and waits for them. It may be called again.
func (b *observers) end() {
	b.stop()
	b.wg.Wait()
}

// undisturbed reports whether the initial leader has been the leader throughout.
func (b *observers) undisturbed() bool {
	s, ok := b.leader.tryStatus()
	return ok && s.LeaderID == b.leader.id && s.Term == b.term
}

// leave stops the clients that read through a member.
func (b *observers) leave(m *member) {
	for _, r := range b.readers {
		if r.at == m {
			r.stop()
		}
	}
}

// look keeps the window open for d.
func (b *observers) look(d time.Duration) { <-time.After(d) }

// A window is what the followers' clients observed during a period.
type window struct {
	length  time.Duration
	reads   int
	gap     time.Duration // the longest time that a client went without a successful read
	failed  []error       // of reads
	outage  time.Duration // from the kill to the response to a write that was sent after it
	slowest time.Duration // of all writes, including those under way at the kill
	repeats int           // earlier attempts that a needless election spoiled
}

func (w window) String() string {
	return fmt.Sprintf("%d reads in %v, %d failed, the longest gap %v, no writes for %v", w.reads, w.length, len(w.failed), w.gap, w.outage)
}

// begin begins a window.
func (b *observers) begin() {
	b.since = time.Now()
	b.mu.Lock()
	b.slowest = 0
	b.mu.Unlock()
	for _, r := range b.readers {
		r.mu.Lock()
		r.reads, r.gap, r.failed = 0, 0, nil
		r.mu.Unlock()
	}
}

// seen closes the window. A read in flight counts as having lasted until now.
func (b *observers) seen() window {
	now := time.Now()
	b.mu.Lock()
	w := window{length: now.Sub(b.since), slowest: b.slowest}
	b.mu.Unlock()
	for _, r := range b.readers {
		if r.at == b.leader {
			continue
		}
		r.mu.Lock()
		w.reads += r.reads
		w.gap = max(w.gap, r.gap, now.Sub(r.last))
		w.failed = append(w.failed, r.failed...)
		r.mu.Unlock()
	}
	return w
}

// A reader is a client with a connection of its own.
type reader struct {
	at     *member
	client *kms.Client
	ctx    context.Context
	stop   context.CancelFunc

	mu     sync.Mutex // guards what follows
	reads  int        // successful
	last   time.Time  // the end of the latest of them
	gap    time.Duration
	failed []error
}

func (r *reader) run(sealed []byte) {
	for r.ctx.Err() == nil {
		call, cancel := context.WithTimeout(r.ctx, callTimeout)
		_, err := r.client.Decrypt(call, &kms.DecryptInput{CiphertextBlob: sealed})
		cancel()
		if r.ctx.Err() != nil {
			return
		}
		if r.note(err); err != nil {
			pause(r.ctx)
		}
	}
}

func (r *reader) note(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failed = append(r.failed, fmt.Errorf("%s: %w", r.at.name, err))
		return
	}
	now := time.Now()
	r.gap, r.last = max(r.gap, now.Sub(r.last)), now
	r.reads++
}

// pause keeps a client whose calls fail immediately from spinning.
func pause(ctx context.Context) {
	select {
	case <-time.After(retryPause):
	case <-ctx.Done():
	}
}

// warm is the number of reads that every reader makes before a window, to open connections and fill
// caches.
const warm = 100

func (b *observers) allRead() bool {
	for _, r := range b.readers {
		r.mu.Lock()
		reads := r.reads
		r.mu.Unlock()
		if reads < warm {
			return false
		}
	}
	return true
}

func (b *observers) write(client *kms.Client, key string) {
	for n := 0; b.ctx.Err() == nil; n++ {
		call, cancel := context.WithTimeout(b.ctx, callTimeout)
		sent := time.Now()
		_, err := client.UpdateKeyDescription(call, &kms.UpdateKeyDescriptionInput{KeyId: &key, Description: aws.String(fmt.Sprint(n))})
		cancel()
		now := time.Now()
		b.mu.Lock()
		b.slowest = max(b.slowest, now.Sub(sent))
		if err == nil && b.first.IsZero() && sent.After(b.after) {
			b.first = now
		}
		b.mu.Unlock()
		if err != nil {
			pause(b.ctx)
		}
	}
}

// awaitWrite returns when the first write that was sent after a time was acknowledged.
func (b *observers) awaitWrite(after time.Time) (first time.Time) {
	b.f.t.Helper()
	b.mu.Lock()
	b.after, b.first = after, time.Time{}
	b.mu.Unlock()
	until(b.f.t, "a write", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		first = b.first
		return !first.IsZero()
	})
	return first
}
