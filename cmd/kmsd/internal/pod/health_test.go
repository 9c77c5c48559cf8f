package pod

import (
	"context"
	"errors"
	"testing"
)

func TestReachGateOpensOnce(t *testing.T) {
	t.Parallel()
	var gate reachGate
	unreachable := func(context.Context) error { return errors.New("unreachable") }
	if gate.pass(t.Context(), unreachable) == nil {
		t.Error("a pod that a voter cannot reach is ready")
	}
	if err := errors.Join(gate.pass(t.Context(), context.Context.Err), gate.pass(t.Context(), unreachable)); err != nil {
		t.Errorf("a pod that all voters have reached is not ready: %v", err)
	}
}
