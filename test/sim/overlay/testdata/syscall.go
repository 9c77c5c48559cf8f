package syscall

// A SimCall describes a system call that changes a file. See simrt.FileCall.
type SimCall struct {
	Op            string
	FD            int
	Offset        int64
	Size          int
	Path, NewPath string
}

var (
	// SimBefore runs before each such call. If it returns an error, the call fails with it.
	SimBefore = func(SimCall) error { return nil }
	// SimModTime returns the modification time of every file, in nanoseconds since 1970.
	SimModTime = func() int64 { return 0 }
)
