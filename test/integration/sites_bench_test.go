//go:build netns && sites

package integration_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// A siteBench is a deployment on a wan, with stale reads.
type siteBench struct {
	*deployment
	wan  wan
	blob []byte
}

// startSites starts a node in each of the sites. A fourth is a non-voter.
func startSites(t *testing.T, sites ...string) *siteBench {
	b := &siteBench{wan: newWAN(t, sites), deployment: newDeployment(t)}
	for i, site := range sites {
		m := b.newMember()
		m.cluster, m.api, m.env = wanIP(i)+":9500", wanIP(i)+":9400", append(m.env, "KMSD_SITE="+site)
		m.configure()
		if i == 0 {
			b.readInit(m.run("init", "--json"))
		} else {
			b.ok(m.run("join", "--token", b.token(), fmt.Sprint("--non-voter=", i == 3), b.members[0].cluster))
		}
		b.switchOn(m)
		m.awaitReady()
		m.id = m.nodeID()
	}
	b.ok(b.members[0].admin("config", "set", "stale-reads=4h"))
	b.awaitVoters(3)
	key, _ := create(t, b.kms(b.members[0]))
	out, err := b.kms(b.members[0]).Encrypt(t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: []byte("x")})
	must(t, "Encrypt", out, err)
	b.blob = out.CiphertextBlob
	return b
}

func (b *siteBench) switchOn(m *member) {
	i := slices.Index(b.members, m)
	b.wan[i].off.Store(false)
	b.wrapper = []string{"/usr/bin/env", "ip", "netns", "exec", namespace(i)}
	m.launch()
}

// A siteLoad creates keys and decrypts, without retries.
type siteLoad struct {
	mu      sync.Mutex
	keys    []string      // acknowledged
	read    time.Time     // when the last read succeeded
	readGap time.Duration // the longest time without one
	wrote   time.Time     // when the first write succeeded that began after the loss
	lost    time.Time
}

// repeat begins a call every 50 ms, so that one that hangs delays no other.
func repeat(ctx context.Context, all *sync.WaitGroup, call func()) {
	all.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			all.Go(call)
		}
	})
}

func (b *siteBench) load(reader *member, writers ...*member) (l *siteLoad, stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var all sync.WaitGroup
	l = &siteLoad{read: time.Now()}
	for _, client := range b.everyKMS(writers, once) {
		repeat(ctx, &all, func() {
			began := time.Now()
			if out, err := client.CreateKey(ctx, &kms.CreateKeyInput{}); err == nil {
				l.mu.Lock()
				defer l.mu.Unlock()
				if l.keys = append(l.keys, *out.KeyMetadata.KeyId); !l.lost.IsZero() && began.After(l.lost) && l.wrote.IsZero() {
					l.wrote = time.Now()
				}
			}
		})
	}
	client := b.kms(reader, once)
	repeat(ctx, &all, func() {
		if _, err := client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: b.blob}); err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.readGap, l.read = max(l.readGap, time.Since(l.read)), time.Now()
		}
	})
	return l, func() { cancel(); all.Wait() }
}

func (l *siteLoad) await(t *testing.T, what string, ok func() bool) {
	poll(t, pollInterval, what, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return ok()
	})
}

// measure cuts the power of some members under load. repair, if not nil, is called once reads are back, and the time
// for writes then counts from there.
func (b *siteBench) measure(survivor *member, lost []*member, repair func()) (reads, writes time.Duration) {
	l, stop := b.load(survivor, survivor, b.leader())
	time.Sleep(4 * time.Second)
	l.mu.Lock()
	l.lost = time.Now()
	for _, m := range lost {
		b.wan[slices.Index(b.members, m)].off.Store(true)
	}
	l.mu.Unlock()
	for _, m := range lost {
		m.crash()
	}
	l.await(b.t, "reads", func() bool { reads = l.readGap; return l.read.Sub(l.lost) > 4*time.Second })
	since := l.lost
	if repair != nil {
		since, reads = time.Now(), time.Since(l.lost) // including the rest of the lease
		repair()
	}
	l.await(b.t, "writes", func() bool { return !l.wrote.IsZero() })
	stop()
	all := listKeys(b.t, b.kms(survivor))
	if missing := slices.DeleteFunc(slices.Clone(l.keys), func(id string) bool { return slices.Contains(all, id) }); len(missing) > 0 || len(l.keys) < 50 {
		b.t.Errorf("%d of %d acknowledged keys are lost", len(missing), len(l.keys))
	}
	return reads, l.wrote.Sub(since)
}

// TestSiteLosses measures the table of docs/operate/sites.md, and checks it against its targets.
func TestSiteLosses(t *testing.T) {
	for _, row := range []struct {
		name, sites   string
		reads, writes time.Duration
		run           func(b *siteBench) (reads, writes time.Duration)
	}{
		{"the leader's site of three", "east west north", 2 * time.Second, 3 * time.Second, func(b *siteBench) (_, _ time.Duration) {
			return b.measure(b.followers(b.leader())[0], []*member{b.leader()}, nil)
		}},
		{"another site of three", "east west north", 2 * time.Second, 3 * time.Second, func(b *siteBench) (_, _ time.Duration) {
			followers := b.followers(b.leader())
			return b.measure(followers[0], followers[1:], nil)
		}},
		{"the quorum", "east west north", 15 * time.Second, 15 * time.Second, func(b *siteBench) (_, _ time.Duration) {
			return b.measure(b.members[2], b.members[:2], func() { b.switchOn(b.members[0]) })
		}},
		{"the voters' site of two", "east east east west", 15 * time.Second, time.Minute, func(b *siteBench) (_, _ time.Duration) {
			m := b.members[3]
			return b.measure(m, b.members[:3], func() {
				must(b.t, "stopping the survivor", 0, m.Stop())
				b.ok(m.run("recover", "--take-over", "--yes"))
				b.switchOn(m)
			})
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			reads, writes := row.run(startSites(t, strings.Fields(row.sites)...))
			t.Logf("| %s | %.1f s | %.1f s |", row.name, reads.Seconds(), writes.Seconds())
			if reads > row.reads || writes > row.writes {
				t.Errorf("the targets are %v and %v", row.reads, row.writes)
			}
		})
	}
}
