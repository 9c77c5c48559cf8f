package httpapi

// growStack grows the stack of a new goroutine to the 16 KiB that a call needs, in one step and while
// there is little to copy. Each HTTP/2 request has a new goroutine, whose stack would otherwise be
// copied several times in the middle of the call.
//
//go:noinline
func growStack(i int) byte {
	var frame [10 << 10]byte
	return frame[i]
}
