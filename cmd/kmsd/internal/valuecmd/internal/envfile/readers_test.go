//go:build slow

package envfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// readings has the values that a reader finds in each text. A text that it refuses has none.
type readings map[string]map[string]string

const nodeScript = `
const texts = JSON.parse(require('fs').readFileSync(0, 'utf8'));
console.log(JSON.stringify(Object.fromEntries(texts.map((text) => [text, require('dotenv').parse(text)]))));`

// pythonScript counts it as a refusal if python-dotenv reports a line, or finds a name without a value.
const pythonScript = `
import dotenv, dotenv.parser, io, json, sys
def read(text):
    lines = dotenv.parser.parse_stream(io.StringIO(text, None))
    if not any(line.error or (line.key and line.value is None) for line in lines):
        return dotenv.dotenv_values(stream=io.StringIO(text, None))
json.dump({text: read(text) for text in json.load(sys.stdin)}, sys.stdout)`

// runReader runs a program with JSON as its input and output.
func runReader(t *testing.T, dir string, in, out any, command ...string) error {
	input, err := json.Marshal(in)
	if err != nil {
		t.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = []string{"LANG=C.UTF-8", "HOME=" + dir, "DOCKER_HOST=unix://" + filepath.Join(dir, "absent")}
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", command[0], err, &stderr)
	}
	return json.Unmarshal(output, out)
}

func readWithScript(t *testing.T, texts []string, command ...string) (found readings) {
	if err := runReader(t, "testdata/readers", texts, &found, command...); err != nil {
		t.Fatal(err)
	}
	return found
}

// readWithCompose gives each text to one service as its env_file.
func readWithCompose(t *testing.T, texts []string) readings {
	found := readings{}
	dir := t.TempDir()
	for batch := range slices.Chunk(texts, 50) {
		services := map[string]any{}
		for i, text := range batch {
			name := fmt.Sprint("case", i)
			services[name] = map[string]string{"image": "none", "env_file": name}
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		resolved := composeConfig(t, dir, services)
		for i, text := range batch {
			values := resolved[fmt.Sprint("case", i)].Environment
			for name, value := range values {
				values[name] = strings.ReplaceAll(value, "$$", "$") // the output is a Compose file
			}
			found[text] = values
		}
	}
	return found
}

type composeService struct{ Environment map[string]string }

var refusedFile = regexp.MustCompile(`failed to read \S*/(case\d+)`)

// composeConfig resolves the services, except those whose files Compose refuses.
func composeConfig(t *testing.T, dir string, services map[string]any) map[string]composeService {
	for len(services) > 0 {
		var out struct{ Services map[string]composeService }
		err := runReader(t, dir, map[string]any{"services": services}, &out, "docker-compose", "-p", "test", "-f", "-", "config", "--format", "json")
		if err == nil {
			return out.Services
		}
		match := refusedFile.FindStringSubmatch(err.Error())
		if match == nil {
			t.Fatal(err)
		}
		delete(services, match[1])
	}
	return nil
}
