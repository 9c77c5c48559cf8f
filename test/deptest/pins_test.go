package deptest_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	// The cluster's libraries must build together.
	_ "github.com/hashicorp/memberlist"
	_ "github.com/hashicorp/raft"
	_ "github.com/hashicorp/raft-boltdb/v2"
	_ "go.etcd.io/bbolt"
)

// pins are the versions that were reviewed, measured and wrapped. Upgrade them deliberately,
// together with this table and the reasons in DESIGN.md.
var pins = map[string]string{
	"github.com/hashicorp/memberlist":     "v0.7.0",
	"github.com/hashicorp/raft":           "v1.8.0",
	"github.com/hashicorp/raft-boltdb/v2": "v2.4.2",
	"go.etcd.io/bbolt":                    "v1.5.1",
}

func TestPinnedLibraries(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	required := map[string][]string{}
	for _, m := range regexp.MustCompile(`(?m)^(?:require|\t)\s*(\S+) (v\S+)`).FindAllStringSubmatch(string(text), -1) {
		required[m[1]] = append(required[m[1]], m[2])
	}
	for module, want := range pins {
		if got := required[module]; len(got) != 1 || got[0] != want {
			t.Errorf("go.mod requires %s %q, want %s", module, got, want)
		}
	}
}

// TestInstallable: `go install …@version` refuses a module whose go.mod replaces or
// excludes others (go help install).
func TestInstallable(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	if found := regexp.MustCompile(`(?m)^(?:replace|exclude)\b.*`).FindAllString(string(text), -1); found != nil {
		t.Errorf("go.mod has %q", found)
	}
}
