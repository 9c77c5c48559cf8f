package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// sealCheckInterval is how often a running node tests whether it could restart, that is, whether its
	// seals can still decrypt its root key. Seals that call a service or an HSM are tested only
	// every remoteSealCheckInterval, as long as they succeed.
	sealCheckInterval       = 10 * time.Second
	remoteSealCheckInterval = time.Hour
	// sealRetryDelay is the delay before a failed test is retried.
	sealRetryDelay = time.Second
	// sealTimeout is the timeout for one test. It exceeds the seals' own timeouts, so that the
	// rejection of a PIN is seen even if the token delays it.
	sealTimeout = time.Minute
)

// sealCheckDue reports whether a seal is due for a test after the given time has passed. Seals that may
// need interactive input never are.
func sealCheckDue(s *config.Seal, elapsed time.Duration) bool {
	switch s.Kind {
	case config.SealFile, config.SealCredential:
		return true
	case config.SealAWSKMS, config.SealPKCS11:
		return elapsed%remoteSealCheckInterval == 0
	}
	return false
}

// checkSeals tests the node's seals until ctx is canceled. Otherwise a lost key would be noticed only
// at the next restart, on all nodes at once.
func (n *Node) checkSeals(ctx context.Context) {
	failing := make([]string, len(n.cfg.Seals))
	for elapsed := sealCheckInterval; ; elapsed += sealCheckInterval {
		sleep.For(ctx, sealCheckInterval)
		if ctx.Err() != nil {
			return
		}
		for i, s := range n.cfg.Seals {
			if failing[i] == "" && !sealCheckDue(s, elapsed) {
				continue
			}
			err := n.checkSeal(ctx, s)
			if err != nil { // the root key may have been in the middle of a rotation
				sleep.For(ctx, sealRetryDelay)
				err = n.checkSeal(ctx, s)
			}
			switch {
			case ctx.Err() != nil:
				return
			case err == nil && failing[i] != "":
				n.cfg.Log.Info("a seal opens this node again", "kind", s.Kind)
				failing[i] = ""
			case err != nil && failing[i] == "":
				n.cfg.Log.Error("a seal does not open this node any more", "kind", s.Kind, "err", err)
				fallthrough
			case err != nil:
				failing[i] = "its " + s.Kind + " seal does not open this node any more: " + strings.ReplaceAll(err.Error(), "\n", "; ")
			}
		}
		warnings := slices.DeleteFunc(slices.Clone(failing), func(text string) bool { return text == "" })
		if len(warnings) > 0 && len(warnings) == len(failing) {
			warnings = append(warnings, "this node would fail to start again: do not restart it until one of its seals works")
		}
		n.sealWarnings.Store(&warnings)
	}
}

// checkSeal decrypts the node's root key in the same way as at startup.
func (n *Node) checkSeal(ctx context.Context, s *config.Seal) error {
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	sealer, err := s.Open(ctx, false)
	if err != nil {
		return err
	}
	return n.cluster.OpensWith(ctx, sealer)
}
