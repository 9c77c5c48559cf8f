package cluster

import (
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// hashEvery is how often all nodes compare their states.
const hashEvery = 10 * time.Minute

// checkHashes periodically proposes a HashCheck while this node leads. Each one carries the digest
// of the state right after the previous HashCheck. A node whose digest differs stops.
func (l *leadership) checkHashes() {
	ticker := time.NewTicker(l.n.cfg.hooks.hash)
	defer ticker.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-ticker.C:
		}
		if err := l.checkHash(); err != nil {
			l.n.log.Warn("cannot compare the nodes' states", "err", err)
		}
	}
}

func (l *leadership) checkHash() error {
	index, digest := l.n.machine.Check()
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, l.n.meta(), &fsm.HashCheck{PrevIndex: index, PrevDigest: digest})
	if err != nil {
		return err
	}
	_, _, err = l.n.proposeOwn(l.ctx, cmd)
	return err
}
