package commandtest

import (
	"testing"
	"time"
)

func TestDoctorFindsJumpOfAllClocks(t *testing.T) {
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		e.Advance(72 * time.Hour)
		time.Sleep(time.Second)
		e.on(0).want("failed clock .*clocks have jumped ahead.*kmsd resume")
		e.NewKey(0)
		e.Advance(-72 * time.Hour)
		time.Sleep(time.Second)
		e.on(0).want("failed clock .*ahead of the clocks.*kmsd repair-time").wantNone("failed clock .*jumped")
	})
}
