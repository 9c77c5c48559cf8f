//go:build failpoint

package failpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// On reports whether the build has failpoints.
const On = true

// A Point is a place in the code at which a test can kill the process.
type Point struct{ name string }

var (
	mu     sync.Mutex
	points []string       // guarded by mu
	hits   map[string]int // guarded by mu; by point and detail
	armed  bool           // guarded by mu

	mode, argument, _ = strings.Cut(os.Getenv("KMSD_FAILPOINT"), ":")
	arm               = os.Getenv("KMSD_FAILPOINT_ARM")
)

// New declares a point. It is called once per name, during package initialization.
func New(name string) Point {
	mu.Lock()
	defer mu.Unlock()
	if name == "" || strings.ContainsAny(name, ";\n") || slices.Contains(points, name) {
		panic("kmsd: failpoint " + name)
	}
	points = append(points, name)
	return Point{name}
}

// Hit marks that the point was reached. detail identifies the item being processed.
func (p Point) Hit(detail string) {
	freezeIfRequested(p.name, detail)
	mu.Lock()
	defer mu.Unlock()
	if mode == "" || !isArmed() {
		return
	}
	if hits == nil {
		hits = map[string]int{}
	}
	what := p.name + ";" + detail
	hits[what]++
	what = fmt.Sprint(what, ";", hits[what])
	switch mode {
	case "trace":
		trace(what)
	case "kill":
		if what == argument {
			kill()
		}
	default:
		panic("kmsd: KMSD_FAILPOINT=" + mode)
	}
}

// isArmed reports whether hits count. The lock is held.
func isArmed() bool {
	if !armed && arm != "" {
		_, err := os.Stat(arm)
		armed = err == nil
	}
	return armed || arm == ""
}

// kill kills the process. It never returns and the caller holds mu, so no goroutine can pass
// another point.
func kill() {
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}

func trace(line string) { appendLine(argument, line) }

func appendLine(path, line string) {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.WriteString(line + "\n")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		panic("kmsd: writing down failpoints: " + err.Error())
	}
}

// identifier is a part of a file's name that differs from run to run.
var identifier = regexp.MustCompile(`[0-9a-f-]{16,}|[0-9]+`)

// HitFile is Hit for a file or directory. The detail is the path's last element, with identifiers
// masked.
func (p Point) HitFile(path string) {
	p.Hit(identifier.ReplaceAllString(filepath.Base(path), "*"))
}

// Setting reports whether the environment enables a test setting.
func Setting(name string) bool {
	return slices.Contains(strings.Split(os.Getenv("KMSD_FAILPOINT_SETTINGS"), ","), name)
}

// Start handles KMSD_FAILPOINT=list at program startup.
func Start() {
	if mode != "list" {
		return
	}
	mu.Lock()
	defer mu.Unlock()
	slices.Sort(points)
	fmt.Println(strings.Join(points, "\n"))
	os.Exit(0)
}
