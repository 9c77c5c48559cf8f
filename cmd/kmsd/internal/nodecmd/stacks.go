package nodecmd

const (
	// ballastFrame is the size of a frame in bytes. The compiler moves much larger variables to the heap.
	ballastFrame = 64 << 10
	// ballastFrames makes new stacks 16 KiB on a node with 70 goroutines, and 8 KiB with 200.
	ballastFrames = 10
)

// startWithLargerStacks makes new goroutines start with larger stacks, until the returned function
// is called.
//
// net/http starts several goroutines for each HTTP/2 request, and each would have to grow its stack.
// The runtime has no setting for the initial size, but uses the average stack size at the last
// garbage collection. One idle goroutine with a deep stack raises that average. Its effect shrinks as
// the goroutines become more numerous, so the additional memory stays at a few MiB.
func startWithLargerStacks() (stop func()) {
	parked, stopped := make(chan struct{}), make(chan struct{})
	go callAtDepth(ballastFrames, func() {
		close(parked)
		<-stopped
	})
	<-parked
	return func() { close(stopped) }
}

// callAtDepth calls f below the given number of large frames. Its result only keeps the compiler from
// removing them.
func callAtDepth(frames int, f func()) byte {
	var frame [ballastFrame]byte
	if frames > 1 {
		callAtDepth(frames-1, f)
	} else {
		f()
	}
	return frame[frames]
}
