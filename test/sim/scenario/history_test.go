package main

import (
	"testing"
	"time"
)

func TestHistories(t *testing.T) {
	op := func(kind operationKind, value string, began, ended time.Duration) operation {
		return operation{kind: kind, value: value, began: began, ended: ended}
	}
	const none = -1
	for _, tc := range []struct {
		name    string
		history []operation
		bad     int // the index of the first impossible read
	}{
		{"a read during a write sees either value",
			[]operation{op(write, "1", 1, 9), op(read, "0", 2, 3), op(read, "1", 4, 5)}, none},
		{"a read after a write is stale",
			[]operation{op(write, "1", 1, 2), op(read, "0", 3, 4), op(read, "0", 5, 6)}, 1},
		{"a value disappears during its write",
			[]operation{op(write, "1", 1, 9), op(read, "1", 2, 3), op(read, "0", 4, 5)}, 2},
		{"an unanswered write takes effect late",
			[]operation{op(mayWrite, "1", 1, 1), op(write, "2", 2, 3), op(read, "1", 4, 5)}, none},
		{"an unanswered write takes effect twice",
			[]operation{op(mayWrite, "1", 1, 1), op(read, "1", 2, 3), op(write, "2", 4, 5), op(read, "1", 6, 7)}, 3},
		{"an unanswered write takes effect after it has expired",
			[]operation{op(mayWrite, "1", 1, 1), op(expire, stamp(time.Second), 2, 2), op(read, "1", 3, 4)}, 2},
		{"a newer unanswered write does not expire",
			[]operation{op(mayWrite, "1", time.Second, time.Second), op(expire, stamp(time.Second), time.Minute, time.Minute),
				op(read, "1", time.Hour, time.Hour)}, none},
		{"an unanswered write takes effect before it is sent",
			[]operation{op(read, "1", 1, 2), op(mayWrite, "1", 3, 3)}, 0},
		{"a rollback restores the backup's value",
			[]operation{op(backUp, "", 1, 2), op(write, "1", 3, 4), op(rollBack, "", 5, 6), op(read, "0", 7, 8)}, none},
		{"a value outlasts a rollback",
			[]operation{op(backUp, "", 1, 2), op(write, "1", 3, 4), op(rollBack, "", 5, 6), op(read, "1", 7, 8)}, 3},
		{"one attempt takes effect before and after a rollback",
			[]operation{op(backUp, "", 1, 2), op(write, "1", 3, 12), op(read, "1", 4, 5), op(rollBack, "", 6, 7),
				op(read, "0", 8, 9), op(read, "1", 13, 14)}, 5},
		{"a write takes effect twice after a rollback",
			[]operation{op(rollBack, "", 1, 2), op(write, "1", 3, 12), op(read, "1", 4, 5), op(write, "2", 6, 7),
				op(read, "1", 13, 14)}, 4},
		{"a write takes effect twice before a rollback",
			[]operation{op(write, "1", 3, 12), op(read, "1", 4, 5), op(write, "2", 6, 7), op(read, "1", 8, 9),
				op(rollBack, "", 10, 11)}, 3},
		{"an unanswered rollback takes effect late",
			[]operation{op(backUp, "", 1, 2), op(mayRollBack, "", 3, 3), op(write, "1", 4, 5), op(read, "0", 6, 7)}, none},
	} {
		got, found := firstBadRead("0", tc.history)
		if found != (tc.bad != none) || found && got != tc.history[tc.bad] {
			t.Errorf("%s: got %v (found: %v), want operation %d", tc.name, got, found, tc.bad)
		}
	}
}

func TestAbandonedAttemptEndsWithItsCall(t *testing.T) {
	later := []operation{{kind: write, value: "2", began: 5, ended: 6}, {kind: read, value: "1", began: 7, ended: 8}}
	for retry, wantBad := range map[outcome]bool{succeeded: true, unavailable: false} {
		call := operationsOf("1", []*response{{outcome: unknown, sent: 1, came: 2}, {outcome: retry, sent: 3, came: 4}})
		if _, bad := firstBadRead("0", append(call, later...)); bad != wantBad {
			t.Errorf("the retry has %s, and a late effect of the first attempt is reported: %t", retry, bad)
		}
	}
}
