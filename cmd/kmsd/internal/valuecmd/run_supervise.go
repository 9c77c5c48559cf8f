package valuecmd

import (
	"errors"
	"fmt"
	"time"
)

// minWatch limits the audit records that polling writes.
const minWatch = 10 * time.Second

// supervisorFlags make kmsd stay as the program's parent.
type supervisorFlags struct {
	FileDir     *string        `placeholder:"DIR" help:"Write the values of --file as ordinary files into a new private subdirectory of DIR, and remove that at the end. DIR must be in memory, like /dev/shm."`
	Watch       *time.Duration `placeholder:"INTERVAL" help:"Check this often, such as 1m, and restart the program when its values have changed. An outage or an invalid value leaves it running."`
	StopTimeout time.Duration  `default:"30s" help:"With --watch, how long the program may take to stop before it is killed."`
}

func (c *Run) checkSupervisorFlags() error {
	switch {
	case c.Watch != nil && *c.Watch < minWatch:
		return fmt.Errorf("--watch must be at least %s, because every check is audited", minWatch)
	case c.StopTimeout <= 0:
		return errors.New("--stop-timeout must be positive")
	case c.FileDir == nil:
		return nil
	case *c.FileDir == "":
		return errors.New("--file-dir is empty: name a directory in memory, such as /dev/shm")
	case len(c.File) == 0:
		return errors.New("--file-dir needs --file")
	}
	_, err := memoryDirectory(*c.FileDir)
	return err
}
