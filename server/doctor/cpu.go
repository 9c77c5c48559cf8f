package doctor

import (
	"fmt"
	"time"
)

const (
	cpuTestTime = 500 * time.Millisecond
	cpuTick     = 10 * time.Millisecond
	// starvedBelow is the percentage of ticks for which a starved process wakes up.
	starvedBelow = 25
)

// Starvation warns if this process runs only rarely. Its disks and connections then appear slow too.
func Starvation(sleep func(time.Duration)) []Result {
	began := time.Now()
	var expected time.Duration
	for time.Since(began) < cpuTestTime {
		sleep(cpuTick)
		expected += cpuTick
	}
	percent := int(100 * expected / time.Since(began))
	if percent >= starvedBelow {
		return nil
	}
	result := Node.Warn("the node gets too little CPU time", fmt.Errorf("it could run for about %d%% of the test", percent), "top -b -n 1")
	return []Result{Labeled(result, KindStarved, "")}
}
