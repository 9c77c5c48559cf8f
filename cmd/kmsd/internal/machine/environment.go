package machine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// ClusterIDFile returns the path of the file in which kmsd setup records that this machine has had a node.
// Without it, a lost or unmounted data volume would look like a new machine.
func ClusterIDFile(configFile string) string {
	return filepath.Join(filepath.Dir(configFile), "cluster-id")
}

// EnvironmentFile returns the path of the file that may hold the service's variables for the seal and
// the buckets.
func EnvironmentFile(configFile string) string {
	return filepath.Join(filepath.Dir(configFile), "seal.env")
}

// LoadEnvironment gives this process the variables of the EnvironmentFile, if there is one.
func LoadEnvironment(configFile string) error {
	text, err := bounded.ReadFile(EnvironmentFile(configFile), bounded.DefaultLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, line := range textfile.Lines(text) {
		if name, value, ok := strings.Cut(line, "="); ok && !textfile.IsComment(line) {
			err = errors.Join(err, os.Setenv(strings.TrimSpace(name), strings.Trim(strings.TrimSpace(value), `"'`)))
		}
	}
	return err
}
