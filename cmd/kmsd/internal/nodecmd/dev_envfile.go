package nodecmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// maxDevEnvFile is far more than kmsd dev writes.
const maxDevEnvFile = 64 << 10

// devAssignment matches the name and the value of one of Dev.variables, with the space before it.
const devAssignment = `[ \t]+(AWS_(?:ENDPOINT_URL|ACCESS_KEY_ID|SECRET_ACCESS_KEY|REGION|DEFAULT_REGION))=((?:'[^']*'|\\'|[^\s';])+)`

// writeEnvFile writes one export per line, which both shells and dotenv libraries read.
func (d *Dev) writeEnvFile(variables []string) error {
	if err := d.checkEnvFile(); err != nil { // it may have changed while the cluster started
		return err
	}
	var text strings.Builder
	for _, variable := range variables {
		text.WriteString("export " + variable + "\n")
	}
	path, err := filepath.Abs(d.EnvFile)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, []byte(text.String()))
}

// checkEnvFile fails if replacing the file of --env-file would lose something. It quotes nothing of the file.
func (d *Dev) checkEnvFile() error {
	if d.EnvFile == "" {
		return nil
	}
	if err := checkReplaceable(d.EnvFile); err != nil {
		return cli.Usagef("--env-file %s: %w\nName a new file, which kmsd dev can replace at each start", d.EnvFile, err)
	}
	return nil
}

func checkReplaceable(path string) error {
	errForeign := errors.New("it has something other than the variables of kmsd dev, which would be lost")
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return errors.New("it is a link, a directory or a special file")
	}
	data, err := bounded.ReadFile(path, maxDevEnvFile)
	if bounded.IsTooLong(err) {
		return errForeign
	}
	if err != nil {
		return err
	}
	if lines := textfile.Lines(data); len(lines) > 0 && !areDevExports(lines) {
		return errForeign
	}
	return nil
}

// areDevExports reports whether the lines export only the variables of kmsd dev, each once, on one line or on
// several. The endpoint must be plain HTTP: any other credential may be a real cluster's, or AWS's.
func areDevExports(lines []string) bool {
	assignment := regexp.MustCompile(devAssignment)
	values := map[string]string{}
	for _, line := range lines {
		assignments, isExport := strings.CutPrefix(strings.TrimSpace(line), "export")
		if !isExport || assignment.ReplaceAllString(assignments, "") != "" {
			return false
		}
		for _, match := range assignment.FindAllStringSubmatch(assignments, -1) {
			name, value := match[1], match[2]
			if values[name] != "" {
				return false
			}
			values[name] = value
		}
	}
	return strings.HasPrefix(strings.Trim(values["AWS_ENDPOINT_URL"], `'"`), "http://")
}
