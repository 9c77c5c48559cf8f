package commands

import (
	"io"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// process returns a process with environment variables, for commands that call no server.
func process(env map[string]string, stdout, stderr io.Writer) cli.Process {
	return cli.Process{
		Stdin: strings.NewReader(""), Stdout: stdout, Stderr: stderr,
		Getenv: func(name string) string { return env[name] },
		LookupEnv: func(name string) (string, bool) {
			value, isSet := env[name]
			return value, isSet
		},
	}
}

// A result is the outcome of one run of the program.
type result struct {
	code     int
	out, err string
}

// runCLI runs a command without environment variables.
func runCLI(t *testing.T, args ...string) result { return runWith(t, nil, args...) }

func runWith(t *testing.T, env map[string]string, args ...string) result {
	var out, err strings.Builder
	code := Run(t.Context(), args, process(env, &out, &err))
	return result{code, out.String(), err.String()}
}

func mustWork(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
