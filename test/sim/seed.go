package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/test/sim/result"
)

// hangLimit is the real time after which a seed counts as hanging. Most take a few seconds.
const hangLimit = 15 * time.Minute

// finale is the focus of the flag -finale.
const finale = "finale"

// A plan decides what happens in a run.
type plan struct {
	seed  uint64
	focus string // finale, one of scenario/focus.go, or "" for an ordinary run
}

// planOf returns the plan that the flags give to a seed.
func planOf(seed uint64) plan {
	if *onlyFinale {
		return plan{seed, finale}
	}
	return plan{seed, *focus}
}

// String returns the flags that select the plan, here and in the scenario.
func (p plan) String() string {
	switch p.focus {
	case "":
		return fmt.Sprintf("-seed %d", p.seed)
	case finale:
		return fmt.Sprintf("-seed %d -finale", p.seed)
	}
	return fmt.Sprintf("-seed %d -focus %s", p.seed, p.focus)
}

// A job is one run of the scenario.
type job struct {
	plan
	bug string // the planted bug that is switched on, if any
}

// command returns the command that repeats the job.
func (j job) command() string {
	command := "go run ./test/sim " + j.plan.String()
	if j.bug != "" {
		command += " -bugs " + j.bug
	}
	return command
}

// An outcome is a finished job.
type outcome struct {
	job
	result.Result
	timeline []string
	cpu      time.Duration
}

// run runs a job in a process of its own. It returns an error only if that is impossible.
func (s *simulator) run(ctx context.Context, j job) (*outcome, error) {
	dir, err := scratchDir()
	if err != nil {
		return nil, err
	}
	if *keep {
		defer fmt.Println("the nodes' files are in", dir)
	} else {
		defer os.RemoveAll(dir)
	}
	limited, cancel := context.WithTimeout(ctx, hangLimit)
	defer cancel()
	cmd := s.command(limited, j, dir)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err = cmd.Run()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	out := &outcome{job: j, cpu: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}
	out.timeline = strings.Split(strings.TrimSuffix(stdout.String(), "\n"), "\n")
	if err != nil {
		out.Failure = fmt.Sprintf("the program ended with %v:\n%s", err, stderr.String())
		return out, nil
	}
	last := len(out.timeline) - 1
	err = json.Unmarshal([]byte(out.timeline[last]), &out.Result)
	out.timeline = out.timeline[:last]
	return out, err
}

func (s *simulator) command(ctx context.Context, j job, dir string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.program, "-churn="+strconv.FormatBool(*churn))
	cmd.Args = append(cmd.Args, strings.Fields(j.plan.String())...)
	if *profile != "" {
		path, _ := filepath.Abs(*profile)
		cmd.Args = append(cmd.Args, "-cpuprofile", path)
	}
	// The environment is fixed, because a variable such as GODEBUG would change the run. TLS does without
	// ML-KEM, which is slow and no concern of the checks.
	cmd.Dir = dir
	cmd.Env = []string{"GOMAXPROCS=1", "GOGC=off", "GODEBUG=tlsmlkem=0", "TZ=UTC", "TMPDIR=.", bugVariable + "=" + j.bug}
	// Nodes send each other absolute paths, which must not have the directory's random name.
	cmd.Env = append(cmd.Env, "PWD=/proc/self/cwd")
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // prints the goroutines
	return cmd
}

// scratchDir creates a directory for the nodes' files, in memory if possible.
func scratchDir() (string, error) {
	if dir, err := os.MkdirTemp("/dev/shm", "kmsd-sim-"); err == nil {
		return dir, nil
	}
	return os.MkdirTemp("", "kmsd-sim-")
}

// showSeed runs one job, and prints its whole timeline.
func (s *simulator) showSeed(ctx context.Context, j job) error {
	out, err := s.run(ctx, j)
	if err != nil {
		return err
	}
	fmt.Println(strings.Join(out.timeline, "\n"))
	fmt.Printf("\nchecksum %s, %v of CPU time\n", out.Checksum, out.cpu.Round(time.Millisecond))
	if out.Failure != "" {
		return errors.New(out.Failure)
	}
	fmt.Println("All checks passed.")
	return nil
}

// How many of the last lines before a failure are shown.
const (
	shownEvents = 40
	shownLogs   = 25
)

// describeFailure returns a failure with the events and the warnings that led to it.
func (o *outcome) describeFailure() string {
	var shown []string
	budget := map[string]int{result.Event: shownEvents, result.Warn: shownLogs, result.Error: shownLogs}
	for _, line := range slices.Backward(o.timeline) {
		fields := strings.Fields(line)
		if len(fields) < 2 || o.isAfterFailure(fields[0]) || budget[fields[1]] == 0 || budget[result.Event] == 0 {
			continue
		}
		budget[fields[1]]--
		shown = append(shown, line)
	}
	slices.Reverse(shown)
	return fmt.Sprintf("\nSeed %d failed. The last events and warnings, in virtual seconds:\n\n%s\n\n%s\n\n"+
		"To repeat the run with its whole timeline, at this commit and with %s:\n\n\t%s\n",
		o.seed, strings.Join(shown, "\n"), o.Failure, runtime.Version(), o.command())
}

func (o *outcome) isAfterFailure(seconds string) bool {
	at, err := strconv.ParseFloat(seconds, 64)
	return err == nil && o.FailedAt > 0 && at > o.FailedAt.Seconds()+1
}
