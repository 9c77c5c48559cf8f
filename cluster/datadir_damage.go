package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// errMalformed is returned for a file that can be read but not parsed.
var errMalformed = errors.New("the file is damaged")

// withRemedy adds advice to an error that damage to one of the files can cause. A node cannot rebuild
// the files that establish its identity, or whom it trusts.
func withRemedy(err error, files ...string) error {
	if err == nil || errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w (if %s is damaged, replace this node, or restore a backup if there is no other)", err, strings.Join(files, " or "))
}
