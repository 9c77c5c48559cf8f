package main

import (
	"testing"
	"time"
)

func TestMeterChargesLateWorkButNotIdleUse(t *testing.T) {
	t.Parallel()
	at := func(wall, cpu time.Duration) reading {
		return reading{cpu * time.Millisecond, time.Unix(0, 0).Add(wall * time.Millisecond)}
	}
	m := meter{idle: 0.125}
	var first, second round
	m.chargeLateWork(at(0, 5000), 70)
	m.endTurn(&first, at(1000, 6500))
	m.chargeLateWork(at(3000, 7050), 100) // 250 ms of idle use, and 300 ms of work
	m.endTurn(&second, at(4000, 8050))
	m.chargeLateWork(at(6000, 8100), 110) // less than the idle use
	if first.cpuTime != 1800*time.Millisecond || first.copied != 30 {
		t.Errorf("the first turn cost %v and %v bytes, want 1.8s and 30", first.cpuTime, first.copied)
	}
	if second.cpuTime != time.Second || second.copied != 10 {
		t.Errorf("the second turn cost %v and %v bytes, want 1s and 10", second.cpuTime, second.copied)
	}
}
