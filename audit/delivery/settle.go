package delivery

import (
	"context"
	"encoding/hex"

	"github.com/kmsd/kmsd/audit/store"
)

// A backgroundSettler is a stateless Target whose Settle would delay later lines for too long.
type backgroundSettler interface {
	// beginSettle starts to settle what was sent so far. Send may be called meanwhile. The channel gets
	// one result, at the latest when ctx ends.
	beginSettle(ctx context.Context) <-chan error
}

// A settling is a beginSettle whose result is outstanding.
type settling struct {
	at     store.Mark // the last line that it covers
	result <-chan error
	cancel context.CancelFunc
}

// settleIfDue settles the lines up to at, if that is due. atEnd is set if the log has no more
// lines.
func (s *Sender) settleIfDue(at store.Mark, atEnd, stopping bool) error {
	final := stopping && atEnd
	if err := s.finishSettling(final); err != nil {
		return err
	}
	if s.settling != nil || at.Seq < s.position.Until && !atEnd { // more lines of the same interrupted batch follow
		return nil
	}
	due := s.cfg.Target.Due()
	repeated := at.Seq == s.position.Until && at.Seq > s.position.Seq
	if !due && !repeated && (!final || at.Seq == s.position.Seq) {
		return nil
	}
	s.oldest = 0
	target, background := s.cfg.Target.(backgroundSettler)
	if !background {
		return s.settle(at)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	s.settling = &settling{at, target.beginSettle(ctx), cancel}
	return s.finishSettling(final)
}

// settle has the target confirm the lines sent, and advances the position.
func (s *Sender) settle(at store.Mark) error {
	if at.Seq != s.position.Seq && at.Seq != s.position.Until {
		s.position.Until = at.Seq
		s.save()
	}
	state, settled, err := s.cfg.Target.Settle(s.ctx)
	if !settled {
		return err
	}
	s.advance(at, state)
	s.setTaken(at.Seq)
	if err != nil {
		s.fail(err)
	} else {
		s.endOutage()
	}
	return nil
}

// finishSettling handles the result of background settling, if there is one. If block is set, it
// waits for the result.
func (s *Sender) finishSettling(block bool) error {
	pending := s.settling
	if pending == nil || !block && len(pending.result) == 0 {
		return nil
	}
	err := <-pending.result
	pending.cancel()
	s.settling = nil
	if err != nil {
		return err
	}
	s.advance(pending.at, nil)
	s.endOutage()
	return nil
}

// abandonSettling cancels the background confirmation. Its lines are sent again.
func (s *Sender) abandonSettling() {
	if s.settling == nil {
		return
	}
	s.settling.cancel()
	<-s.settling.result
	s.settling = nil
}

// advance moves the position to a line that the target has settled.
func (s *Sender) advance(at store.Mark, state []byte) {
	s.position = position{Seq: at.Seq, Hash: hex.EncodeToString(at.Hash[:]), State: state}
	s.save()
	s.hold.Done(at.Seq)
	s.settled.Store(at.Seq)
	s.behind.Store(s.oldest)
}
