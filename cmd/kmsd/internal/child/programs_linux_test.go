package child_test

import (
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// TestMain lets the tests start this binary as another program.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) > 2 && os.Args[1] == "pool":
		runPool(os.Args[2:])
	case len(os.Args) > 2 && os.Args[1] == "supervisor":
		runSupervisor(os.Args[2])
	default:
		m.Run()
	}
}

// runPool starts two busy workers, prints each request for the supervisor, and awaits a signal after each.
// Unless it was interrupted, it then lets the workers finish. It prints how each has ended.
func runPool(requests []string) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	workers := []worker{startWorker(), startWorker()}
	for _, request := range requests {
		fmt.Println(request)
		<-signals
	}
	for _, w := range workers {
		if !slices.Contains(requests, "SIGINT") {
			w.job.Close()
		}
		if w.Wait() == nil {
			fmt.Println("finished")
		} else {
			fmt.Println(w.ProcessState.Sys().(syscall.WaitStatus).Signal())
		}
	}
}

// A worker is busy until its job is closed. Like Celery's, it dies at once of SIGTERM.
type worker struct {
	*exec.Cmd
	job io.Closer
}

func startWorker() worker {
	cmd := exec.Command("cat")
	job, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		log.Fatal(err)
	}
	return worker{cmd, job}
}

// runSupervisor runs a script that fails, and ends as kmsd run does.
func runSupervisor(script string) {
	s := child.Supervisor{Signals: child.CatchSignals(), Restartable: true, StopTimeout: time.Hour}
	_, err := s.Run(exec.Command("sh", "-c", script), func() {}, nil)
	child.RaiseAgain(err)
	os.Exit(cli.ExitCode(err))
}
