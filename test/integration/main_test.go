package integration_test

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// waitTimeout is the timeout for every wait in a test. It is only reached when something is wrong.
const waitTimeout = 3 * time.Minute

func TestMain(m *testing.M) {
	os.Exit(run(m))
}

// setParallel runs parallelTests tests in parallel, unless -parallel says otherwise. They wait for
// other processes most of the time.
func setParallel() error {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if given {
		return nil
	}
	return flag.Set("test.parallel", strconv.Itoa(parallelTests))
}

// runTests runs the tests once the binaries are built. The drill replaces it.
var runTests = (*testing.M).Run

func run(m *testing.M) int {
	if err := setParallel(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	dir, err := os.MkdirTemp("", "kmsd-integration-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if err := buildBinaries(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code := runTests(m)
	if err := shared.end(); err != nil {
		fmt.Fprintln(os.Stderr, "the shared cluster:", err)
		return 1
	}
	return code
}

// shared is one cluster for all tests that do not disrupt it. Each test uses its own Regions.
var shared sharedCluster

type sharedCluster struct {
	once sync.Once
	dir  string
	c    *cluster
	err  error
}

func (s *sharedCluster) get(t *testing.T) *cluster {
	t.Helper()
	s.once.Do(func() {
		if s.dir, s.err = os.MkdirTemp("", "kmsd-integration-"); s.err == nil {
			s.c, s.err = launch(s.dir, nil)
		}
	})
	if s.err != nil {
		t.Fatal("starting the shared cluster: ", s.err)
	}
	return s.c
}

func (s *sharedCluster) end() error {
	if s.dir == "" {
		return nil
	}
	defer os.RemoveAll(s.dir)
	if s.c == nil {
		return s.err
	}
	return s.c.Stop()
}

var regions atomic.Int64

// newRegion returns the name of a Region that no other test uses.
func newRegion() string { return "eu-test-" + strconv.FormatInt(regions.Add(1), 10) }

// until polls ok until it returns true.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	poll(t, 10*time.Millisecond, what, ok)
}

// poll is like until, with a given interval, for checks that are expensive for the processes.
func poll(t *testing.T, every time.Duration, what string, ok func() bool) {
	t.Helper()
	deadline := time.NewTimer(waitTimeout)
	defer deadline.Stop()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline.C:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
