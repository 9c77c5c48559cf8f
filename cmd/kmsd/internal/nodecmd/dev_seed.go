package nodecmd

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/seed"
	"github.com/kmsd/kmsd/server"
)

// seeding is the state of "kmsd dev" while it adds the seed file and the sample data.
type seeding struct {
	file    *seed.File // nil without --seed
	presets seed.Presets
	applied atomic.Bool // the seed file
	done    atomic.Bool // the sample data too
}

var errSeeding = errors.New("the development cluster is being filled")

// readSeed reads the seed file, if there is one, and prepares the cluster's configuration for it.
func (d *Dev) readSeed(cfg *server.DevConfig) (s *seeding, err error) {
	s = new(seeding)
	if d.Seed != "" || d.Demo {
		cfg.Starting = s.pending
	}
	if d.Seed == "" {
		return s, nil
	}
	if s.file, err = seed.Read(d.Seed, d.Account, d.Region); err != nil {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	cfg.Preset = s.presets.Find
	cfg.Hold = s.holds
	return s, nil
}

// holds reports whether a call must wait for the seed file. Clients do not retry a call whose resource or
// access key is still missing.
func (s *seeding) holds(userAgent string) bool {
	return !s.applied.Load() && !s.presets.Knows(userAgent)
}

func (s *seeding) pending() error {
	if s.done.Load() {
		return nil
	}
	return errSeeding
}

func (s *seeding) apply(ctx context.Context, c *server.DevCluster, std *cli.Streams) error {
	if s.file == nil {
		return nil
	}
	err := s.file.Apply(ctx, seed.Config{
		Endpoint: c.Endpoint(0), AccessKeyID: c.Root.ID, SecretAccessKey: c.Root.Secret,
		Dial: std.Dial, Presets: &s.presets, State: c.Nodes[0].Cluster().State,
	})
	s.applied.Store(err == nil)
	if err != nil {
		return err
	}
	for _, warning := range s.file.Warnings() {
		std.PrintError(errors.New("warning: " + warning))
	}
	return nil
}
