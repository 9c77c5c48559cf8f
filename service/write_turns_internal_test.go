package service

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestTurnsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := new(writeLines)
		var turns []*turn
		ask := func(arn string, want error) *turn {
			t.Helper()
			next := &turn{lines: lines}
			if err := next.ask(arn); !errors.Is(err, want) {
				t.Fatalf("write %d: got %v, want %v", len(turns), err, want)
			}
			turns = append(turns, next)
			return next
		}
		ask("a", nil)
		ask("b", nil)
		ask("*", nil)
		ask("*", nil)
		second, began := ask("a", errNotMyTurn), time.Now()
		if second.wait(t.Context()); second.held || time.Since(began) != turnTimeout || second.ask("a") != nil {
			t.Errorf("behind a stuck write: held = %t after %v, want to go ahead without the turn", second.held, time.Since(began))
		}
		for range maxInLine - 2 {
			ask("a", errNotMyTurn)
		}
		ask("a", nil)
		for _, each := range turns {
			each.end()
		}
		if len(lines.byARN) != 0 {
			t.Errorf("%d lines are left", len(lines.byARN))
		}
	})
}
