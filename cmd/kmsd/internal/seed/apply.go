package seed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
)

// concurrentCalls is high enough for the cluster to commit many writes with each sync.
const concurrentCalls = 32

// Config says which cluster to fill. All fields are required.
type Config struct {
	Endpoint string
	// AccessKeyID and SecretAccessKey are the account's root credential.
	AccessKeyID, SecretAccessKey string
	Dial                         func(ctx context.Context, network, address string) (net.Conn, error)
	// Presets must be known to all nodes.
	Presets *Presets
	// State returns the cluster's state on the node at Endpoint.
	State func() *fsm.Snapshot
}

// Apply creates the entries that the cluster lacks, and leaves the others unchanged. It fails if a key
// exists with other material. After an error, some of the other entries exist.
func (f *File) Apply(ctx context.Context, cfg Config) error {
	transport := &http.Transport{DialContext: cfg.Dial, MaxIdleConnsPerHost: concurrentCalls}
	defer transport.CloseIdleConnections()
	client := kmsclient.Static{
		Endpoint: cfg.Endpoint, Transport: transport,
		Credentials: aws.Credentials{AccessKeyID: cfg.AccessKeyID, SecretAccessKey: cfg.SecretAccessKey},
	}
	unprepared := slices.DeleteFunc(slices.Concat(f.stages[:]...), func(c *call) bool { return c.prepare == nil })
	err := each(ctx, unprepared, runtime.GOMAXPROCS(0), func(c *call) error { return c.prepare(cfg.State().View()) })
	for stage, calls := range f.stages {
		workers := concurrentCalls
		if stage == roleStage {
			workers = 1
		}
		if err == nil {
			err = each(ctx, calls, workers, func(c *call) error { return c.create(ctx, &cfg, client) })
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	return nil
}

// prepareKey derives a key's material if the file has none, and compares it with an existing key's.
func (c *call) prepareKey(view *fsm.View) (err error) {
	p := &c.preset
	if p.Secret == nil {
		if p.Secret, p.Public, err = derive(c.spec, p.ID); err != nil {
			return err
		}
	}
	key, exists := view.Key(c.region, p.ID)
	if !exists {
		return nil
	}
	if _, same := view.Material(key.MaterialOwner(), crypto.MaterialID(p.ID, p.Secret)); !same || key.Spec != c.spec {
		return errors.New("the data directory has this key with another spec or other material: use a new directory")
	}
	return nil
}

// each runs do for the calls until one fails, and returns the error of the earliest call.
func each(ctx context.Context, calls []*call, workers int, do func(*call) error) error {
	var next atomic.Int64
	var failed atomic.Bool
	var all sync.WaitGroup
	errs := make([]error, len(calls))
	for range workers {
		all.Go(func() {
			for !failed.Load() && ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= len(calls) {
					return
				}
				if errs[i] = do(calls[i]); errs[i] != nil {
					failed.Store(true)
				}
			}
		})
	}
	all.Wait()
	for i, err := range errs {
		if err != nil {
			return fmt.Errorf("line %d: %w", calls[i].line, err)
		}
	}
	return ctx.Err()
}
