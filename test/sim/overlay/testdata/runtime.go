package runtime

// A SimProcess is a group of goroutines. A new goroutine belongs to the process of its creator.
type SimProcess struct {
	// WallOffset is how far the process's wall clock is ahead, in nanoseconds.
	WallOffset int64
	// Owner is for the simulator's use.
	Owner any

	stopped bool
	held    gQueue // goroutines that became runnable while the process was stopped
}

// SimWallOffset is added to all wall clocks, in nanoseconds.
var SimWallOffset int64

var (
	simRunning bool
	// simInside is the generator of the bubble. simOutside serves all other goroutines, so that they
	// cannot disturb it.
	simInside, simOutside uint64
	// simQueue holds the bubble's runnable goroutines. It needs no lock, because there is one P.
	simQueue  [1 << 16]guintptr
	simQueued int
)

// SimRun runs f in a synctest bubble in which the seed makes every choice.
func SimRun(seed uint64, f func()) {
	if gomaxprocs != 1 {
		throw("a simulation needs GOMAXPROCS=1")
	}
	// kmsd holds mutexes while it syncs files, and a sync takes virtual time.
	isIdleInSynctest[waitReasonSyncMutexLock] = true
	isIdleInSynctest[waitReasonSyncRWMutexLock] = true
	isIdleInSynctest[waitReasonSyncRWMutexRLock] = true
	simRunning, simInside = true, simNext(&seed)
	synctestRun(f)
}

// SimWait returns when every other goroutine in the bubble is blocked.
func SimWait() { synctestWait() }

// SimCurrent returns the process of the calling goroutine, or nil.
func SimCurrent() *SimProcess {
	if gp := getg(); gp.bubble != nil {
		return gp.simProcess
	}
	return nil
}

// Enter moves the calling goroutine into p, which may be nil.
func (p *SimProcess) Enter() {
	getg().simProcess = p
	if p != nil && p.stopped {
		Gosched()
	}
}

// Stop keeps the process's goroutines from running until Continue is called. That includes the
// caller, if it belongs to p.
func (p *SimProcess) Stop() {
	p.stopped = true
	if SimCurrent() == p {
		Gosched()
	}
}

// Continue undoes Stop.
func (p *SimProcess) Continue() {
	p.stopped = false
	for !p.held.empty() {
		goready(p.held.pop(), 0)
	}
}

// simEnqueue queues a runnable goroutine if it is in the bubble.
func simEnqueue(gp *g) bool {
	if gp.bubble == nil {
		return false
	}
	simQueue[simQueued].set(gp)
	simQueued++
	return true
}

// simDequeue returns a random runnable goroutine of the bubble, or nil. Goroutines of stopped
// processes are put back to sleep.
func simDequeue() *g {
	for simQueued > 0 {
		i := 0
		if simQueued > 1 { // how often a lone goroutine yields depends on the garbage collector
			i = int(simNext(&simInside) % uint64(simQueued))
		}
		gp := simQueue[i].ptr()
		simQueued--
		simQueue[i] = simQueue[simQueued]
		p := gp.simProcess
		if p == nil || !p.stopped {
			return gp
		}
		p.held.pushBack(gp)
		casGToWaiting(gp, _Grunnable, waitReasonSleep)
	}
	return nil
}

func simNow() (sec int64, nsec int32, mono int64) {
	gp := getg()
	wall := gp.bubble.now + SimWallOffset
	if gp.simProcess != nil {
		wall += gp.simProcess.WallOffset
	}
	return wall / 1e9, int32(wall % 1e9), gp.bubble.now
}

//go:nosplit
func simRand() uint64 {
	if getg().bubble != nil {
		return simNext(&simInside)
	}
	return simNext(&simOutside)
}

// simNext is the SplitMix64 generator.
//
//go:nosplit
func simNext(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	z := (*state ^ *state>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}
