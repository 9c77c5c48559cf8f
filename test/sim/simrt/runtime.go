package simrt

// The overlay replaces this file with one that calls the modified runtime. These stubs let the
// simulator compile, and be linted, without it.

type group struct {
	WallOffset int64
	Owner      any
}

func (*group) Enter()    {}
func (*group) Stop()     {}
func (*group) Continue() {}

var (
	run          = func(uint64, func()) { panic("this program needs a modified runtime: use go run ./test/sim") }
	waitIdle     = func() {}
	currentGroup = func() *group { return nil }
	wallOffset   = new(int64)
)

func hookFiles(func(FileCall) error, func() int64) {}
func hookNames(Resolver)                           {}
