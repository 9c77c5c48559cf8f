package fsm

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
)

// ErrPanic is returned for a command that has made the machine panic.
var ErrPanic = errors.New("fsm: panic")

// decideOrRevert is like decide, but returns a panic as an error. The command may be half applied by
// then, so the machine reverts to the state that it last published.
func (m *Machine) decideOrRevert(index uint64, cmd Command) (r Result, err error) {
	defer func() {
		if v := recover(); v != nil {
			m.state.root = *m.published.Load()
			err = fmt.Errorf("%w: %v, in %s", ErrPanic, v, panicTrace())
		}
	}()
	return m.decide(index, cmd)
}

// panicTrace lists the functions between decide and the panic, innermost first. Unlike a traceback, it
// has no arguments.
func panicTrace() string {
	const ownFrames = 3 // runtime.Callers, panicTrace and the deferred function
	callers := make([]uintptr, 16)
	frames := runtime.CallersFrames(callers[:runtime.Callers(ownFrames, callers)])
	var trace []string
	for {
		frame, more := frames.Next()
		name := frame.Function[strings.LastIndex(frame.Function, "/")+1:]
		if !strings.HasPrefix(name, "runtime.") {
			trace = append(trace, fmt.Sprintf("%s:%d", name, frame.Line))
		}
		if !more || strings.HasSuffix(name, ".decide") {
			return strings.Join(trace, " < ")
		}
	}
}
