//go:build !linux

package valuecmd

import "errors"

func memoryFile(string) (string, error) {
	return "", errors.New("files in memory need Linux: use --env")
}
