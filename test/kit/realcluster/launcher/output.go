package launcher

import (
	"bytes"
	"strings"
	"sync"
)

// An Output collects what a process writes.
type Output struct {
	// Line is closed at the first whole line.
	Line chan struct{}

	mu      sync.Mutex
	text    strings.Builder // guarded by mu
	hasLine bool            // guarded by mu
}

func newOutput() *Output { return &Output{Line: make(chan struct{})} }

func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.hasLine && bytes.IndexByte(p, '\n') >= 0 {
		o.hasLine = true
		close(o.Line)
	}
	return o.text.Write(p)
}

func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}
