package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// A starter starts a subject whose data goes into dir, which does not exist yet. The caller must stop
// a subject that is returned with an error, too.
type starter func(ctx context.Context, dir string) (*subject, error)

func (p program) starter(secure bool) starter {
	return func(ctx context.Context, dir string) (*subject, error) { return startKMSD(ctx, p, dir, secure) }
}

func floorStarter(secure bool) starter {
	return func(ctx context.Context, _ string) (*subject, error) { return startFloor(ctx, secure) }
}

func etcdStarter(path string) starter {
	return func(ctx context.Context, dir string) (*subject, error) { return startEtcd(ctx, path, dir) }
}

// onNewServers starts fresh subjects for a single use. Reused servers would still be writing
// snapshots and compressing audit files from the previous workload.
func (p *plan) onNewServers(ctx context.Context, starters []starter, use func([]*subject) error) error {
	dir, err := os.MkdirTemp(p.dir, "servers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	subjects, err := startAll(ctx, starters, dir)
	for _, s := range subjects {
		if s != nil {
			defer s.stop()
		}
	}
	if err != nil {
		return err
	}
	err = use(subjects)
	for _, s := range subjects {
		err = errors.Join(err, launcher.Dead(s.processes...))
	}
	return err
}

// startAll starts the subjects concurrently, because a new cluster mostly waits for its voters.
func startAll(ctx context.Context, starters []starter, dir string) ([]*subject, error) {
	subjects, errs := make([]*subject, len(starters)), make([]error, len(starters))
	var all sync.WaitGroup
	for i, start := range starters {
		all.Go(func() {
			subjects[i], errs[i] = start(ctx, filepath.Join(dir, fmt.Sprint(i)))
			if errs[i] != nil && subjects[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", subjects[i].name, errs[i])
			}
		})
	}
	all.Wait()
	return subjects, errors.Join(errs...)
}
