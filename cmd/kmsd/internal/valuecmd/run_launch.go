package valuecmd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// A launch is a prepared start of the program.
type launch struct {
	programValues
	std  *cli.Streams
	path string
	args []string
	dir  string // its subdirectory of --file-dir, if any
}

// prepare does the steps of a start that can be done while the previous program still runs.
func (c *Run) prepare(std *cli.Streams, values programValues) (*launch, error) {
	path, err := exec.LookPath(c.Command[1])
	if err != nil {
		return nil, cli.StartError(err)
	}
	l := &launch{programValues: values, std: std, path: path, args: c.Command[1:]}
	if err := l.checkSize(); err != nil {
		return nil, err
	}
	if c.FileDir == nil {
		return l, nil
	}
	if err := l.writeFiles(*c.FileDir); err != nil {
		l.removeFiles()
		return nil, fmt.Errorf("writing the files into %s: %w", *c.FileDir, withoutPath(err))
	}
	return l, nil
}

// withoutPath removes the random name from a file's error, so that the watcher recognizes a repetition.
func withoutPath(err error) error {
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		return failed.Err
	}
	return err
}

// checkSize refuses an environment with which the kernel would not start the program.
func (l *launch) checkSize() error {
	const pointerAndNUL, maxPath = 9, 4096
	size := (1 + len(l.files)) * maxPath
	for _, text := range slices.Concat(l.args, l.env) {
		size += len(text) + pointerAndNUL
	}
	if limit := maxEnvironment(); size > limit {
		return fmt.Errorf("the variables exceed the system's limit of %d KiB: pass large values with --file", limit>>10)
	}
	return nil
}

// memoryDirectory returns the absolute path of a directory whose files are on no disk.
func memoryDirectory(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		err = checkInMemory(dir)
	}
	if err != nil {
		return "", fmt.Errorf("--file-dir %s: %w", dir, err)
	}
	return dir, nil
}

// writeFiles moves the files into a new subdirectory, and puts their paths into the environment.
func (l *launch) writeFiles(parent string) error {
	parent, err := memoryDirectory(parent)
	if err != nil {
		return err
	}
	l.dir, err = os.MkdirTemp(parent, "kmsd-")
	if err != nil {
		return err
	}
	for _, v := range l.files {
		path := filepath.Join(l.dir, v.name)
		if err := os.WriteFile(path, []byte(v.value), 0o400); err != nil {
			return err
		}
		l.env = append(l.env, v.name+"="+path)
	}
	l.files = nil
	return nil
}

func (l *launch) removeFiles() { removeDirectory(l.std, l.dir) }

// removeDirectory removes a private directory with its files. dir may be empty.
func removeDirectory(std *cli.Streams, dir string) {
	if err := os.RemoveAll(dir); err != nil {
		warnf(std, "%w: remove %s yourself", err, dir)
	}
}
