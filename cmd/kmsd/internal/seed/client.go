package seed

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

const (
	// retryFor is how long a call is repeated while the cluster is overloaded or elects a leader.
	retryFor   = time.Minute
	retryPause = 50 * time.Millisecond
)

// create makes a call, unless its resource exists.
func (c *call) create(ctx context.Context, cfg *Config, client kmsclient.Static) error {
	agent, withdraw := cfg.Presets.offer(&c.preset)
	defer withdraw()
	client.Region, client.UserAgent = c.region, agent
	for start := time.Now(); c.exists == nil || !c.exists(cfg.State().View()); time.Sleep(retryPause) {
		err := client.Call(ctx, c.api.Name+":"+c.operation, c.in, nil)
		code := kmsclient.Code(err)
		transient := kmsclient.CauseOf(err) == kmsclient.Unavailable || code == "TooManyUpdates"
		switch {
		case err == nil || strings.Contains(code, "AlreadyExists") || strings.Contains(code, "ResourceExists"):
			return nil
		case !transient || time.Since(start) > retryFor:
			return fmt.Errorf("%s: %w", c.operation, err)
		}
	}
	return nil
}
