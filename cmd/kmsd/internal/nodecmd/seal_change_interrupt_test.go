package nodecmd

import (
	"context"
	"errors"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestInterruptedSealChangeGivesNoAdvice(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var c sealChangeCmd
	c.Config.Data = t.TempDir()
	if _, _, err := c.askNode(ctx, &cli.Streams{}, sealChanger{}, nil, ctx.Err()); !errors.Is(err, cli.ErrInterrupted) {
		t.Errorf("got %v", err)
	}
}
