//go:build !failpoint

package failpoint

import "time"

// On reports whether the build has failpoints.
const On = false

// A Point is a place in the code at which a test can kill the process.
type Point struct{}

// New declares a point. It is called once per name, during package initialization.
func New(string) Point { return Point{} }

// Hit marks that the point was reached. The argument identifies the item being processed.
func (Point) Hit(string) {}

// HitFile is Hit for a file or directory. The detail is the path's last element, with identifiers
// masked.
func (Point) HitFile(string) {}

// Setting reports whether the environment enables a test setting.
func Setting(string) bool { return false }

// Start handles KMSD_FAILPOINT=list at program startup.
func Start() {}

// Boot converts the machine's boot time to the simulated one.
func Boot(real time.Duration) time.Duration { return real }

// Wall converts the wall clock time to the simulated one.
func Wall(real time.Time) time.Time { return real }

// Disk injects the configured delay. It is called before a disk sync.
func Disk() {}
