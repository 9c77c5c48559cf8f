package pod

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestRestoreWaitsForTheOtherPodsNames(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	original := testkit.Start(t)
	restore := func() error {
		n.unresolved = 1
		return n.pods[0].Restore(t.Context(), original.Machine, original.Keyring, false, false)
	}
	check(t, restore())
	n.wantStarts(0)

	check(t, os.Rename(n.pods[0].volume.data, n.pods[1].volume.data))
	wantError(t, restore(), "kmsd-1: its volume has a node")
	if n.pods[0].volume.hasNode() {
		t.Error("the refused restore has built a node")
	}
}

func TestRepairWaitsOnlyForNamesAndGivesUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &Pod{log: slog.New(slog.DiscardHandler)}
		for failure, want := range map[error]time.Duration{noSuchHost("kmsd-1"): time.Minute, errors.New("it has a node"): 0} {
			began := time.Now()
			err := p.retryUnresolved(t.Context(), func(context.Context) error { return failure })
			if waited := time.Since(began); !errors.Is(err, failure) || waited != want {
				t.Errorf("got %v after %v, want %v after %v", err, waited, failure, want)
			}
		}
	})
}
