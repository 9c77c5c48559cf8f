//go:build !linux

package encryptcmd

import (
	"errors"
	"os"
)

// Only Linux has unnamed files and early writeback.

func createUnnamed(int, string) (*os.File, error) { return nil, errors.ErrUnsupported }
func linkUnnamed(*os.File, int, string) error     { return errors.ErrUnsupported }
func startWriteback(*os.File, int64, int64)       {}
