package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/test/bench/internal/node"
)

const (
	// customerRate is the number of Decrypts per second that each cluster gets.
	customerRate = 600
	// customerCallers is enough callers to sustain that rate when responses are slow.
	customerCallers  = 64
	customerAttempts = 10
	// customerWarmUp lasts until the first last uses have gone through a follower's and the leader's
	// rounds. From then on, each minute includes a minute's deferred work.
	customerWarmUp = 2 * time.Minute
)

// A shop is a cluster of three nodes with a key for each customer.
type shop struct {
	nodes     []*node.Node
	customers []node.Customer
	// hot is set if the root user calls, and names the first key by its ID. Otherwise app names any key's alias.
	hot bool
	app aws.Credentials

	retries atomic.Int64
}

// compareCustomers loads two clusters with the same keys at the same time, and prints their costs. One
// gets calls for a single hot key, and the other for all keys.
func compareCustomers(ctx context.Context, program, dir string, customers int, d time.Duration) (err error) {
	one, many := &shop{hot: true}, &shop{}
	defer func() { err = errors.Join(err, one.stop(), many.stop()) }()
	started := make(chan error)
	go func() { started <- one.start(ctx, program, filepath.Join(dir, "one"), customers) }()
	if err := errors.Join(many.start(ctx, program, filepath.Join(dir, "many"), customers), <-started); err != nil {
		return err
	}
	if _, err := decryptFor(customerWarmUp, one, many); err != nil {
		return err
	}
	oneBefore, manyBefore := one.cpuTime(), many.cpuTime()
	calls, err := decryptFor(d, one, many)
	if err != nil {
		return err
	}
	oneCPU, manyCPU := 1e6*(one.cpuTime()-oneBefore)/calls, 1e6*(many.cpuTime()-manyBefore)/calls
	fmt.Printf("| %.0f Decrypts per second | one hot key | %d keys | ratio |\n|---|---|---|---|\n", calls/d.Seconds(), customers)
	fmt.Printf("| CPU time of all nodes per call (µs) | %.0f | %.0f | %.2f |\n", oneCPU, manyCPU, manyCPU/oneCPU)
	fmt.Printf("| Highest peak memory of a node (MB) | %.0f | %.0f | %.2f |\n", one.peak(), many.peak(), many.peak()/one.peak())
	fmt.Printf("| Retries | %d | %d | |\n", one.retries.Load(), many.retries.Load())
	return nil
}

// start creates the cluster, and restarts its nodes, so that their peaks do not include the joins.
func (s *shop) start(ctx context.Context, program, dir string, customers int) error {
	for i := range 3 {
		n, err := node.New(program, filepath.Join(dir, fmt.Sprint("node", i)))
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, n)
		if i == 0 {
			err = s.found(ctx, customers)
		} else {
			err = n.Join(ctx, s.nodes[0])
		}
		if err != nil {
			return err
		}
		if _, err := n.Start(ctx); err != nil {
			return err
		}
	}
	if !s.hot {
		if err := s.createApp(ctx, filepath.Join(dir, "checkout.env")); err != nil {
			return err
		}
	}
	for _, n := range s.nodes {
		if err := n.Stop(); err != nil {
			return err
		}
		if _, err := n.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *shop) found(ctx context.Context, n int) error {
	defer debug.FreeOSMemory()
	state, keyring, customers, err := node.BuildCustomers(n)
	if err != nil {
		return err
	}
	s.customers = customers
	return s.nodes[0].Write(ctx, state, keyring)
}

func (s *shop) createApp(ctx context.Context, file string) error {
	admin := *s.nodes[0]
	admin.Settings = admin.ClientSettings()
	if _, err := admin.Run(ctx, "app", "create", "checkout", "--key", node.CustomerPrefix, "--create-keys", node.CustomerPrefix, "--env-file", file); err != nil {
		return err
	}
	text, err := os.ReadFile(file)
	set := map[string]string{}
	for word := range strings.FieldsSeq(string(text)) {
		name, value, _ := strings.Cut(word, "=")
		set[name] = value
	}
	s.app = aws.Credentials{AccessKeyID: set["AWS_ACCESS_KEY_ID"], SecretAccessKey: set["AWS_SECRET_ACCESS_KEY"]}
	return err
}

func (s *shop) stop() (err error) {
	for _, n := range s.nodes {
		err = errors.Join(err, n.Stop())
	}
	return err
}

// decrypt sends a customer's ciphertext to a random node.
func (s *shop) decrypt() error {
	to, c := s.nodes[rand.N(len(s.nodes))].Client, s.customers[0]
	caller, key := to.AsRoot(), c.KeyID
	if !s.hot {
		c = s.customers[rand.N(len(s.customers))]
		caller, key = to.As(s.app, ""), c.Alias
	}
	in := map[string]any{"KeyId": key, "CiphertextBlob": c.Ciphertext}
	for attempt := 1; ; attempt++ { // on an overloaded machine, nodes lose their leases for a moment
		err := caller.KMS("Decrypt", in, &struct{}{})
		if err == nil || attempt == customerAttempts {
			return err
		}
		s.retries.Add(1)
		time.Sleep(time.Second)
	}
}

// decryptFor calls both shops at customerRate, and returns the number of calls to each. If the machine is too
// slow for that rate, both still get the same calls.
func decryptFor(d time.Duration, a, b *shop) (calls float64, err error) {
	var made atomic.Int64
	var callers sync.WaitGroup
	errs, began := make([]error, customerCallers), time.Now()
	for i := range errs {
		callers.Go(func() {
			for errs[i] == nil && time.Since(began) < d {
				time.Sleep(time.Until(began.Add(time.Duration(made.Add(1)) * time.Second / customerRate)))
				errs[i] = errors.Join(a.decrypt(), b.decrypt())
			}
		})
	}
	callers.Wait()
	return float64(made.Load()), errors.Join(errs...)
}

// cpuTime returns the seconds that all nodes have used.
func (s *shop) cpuTime() (seconds float64) {
	for _, n := range s.nodes {
		seconds += n.CPUTime().Seconds()
	}
	return seconds
}

// peak returns the highest peak memory of a node, in MB.
func (s *shop) peak() (mb float64) {
	for _, n := range s.nodes {
		mb = max(mb, float64(n.PeakResident())/1e6)
	}
	return mb
}
