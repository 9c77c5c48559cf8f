package bounded_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// unlimited has the files of the product that may read without a limit, with the reason.
var unlimited = map[string]string{
	"audit/store/statefiles.go":                         "the node's own state",
	"cluster/raftstore/journal_file.go":                 "the node's own state",
	"cluster/snapstore/meta.go":                         "the node's own state",
	"audit/search/answer.go":                            "the node's own index",
	"cmd/kmsd/internal/backupfile/share_files.go":       "a file that it has just written",
	"cmd/kmsd/internal/backupfile/stream.go":            "a backup",
	"cmd/kmsd/internal/nodecmd/backup_choice.go":        "a backup",
	"cmd/kmsd/internal/valuecmd/run_supervise_linux.go": "a file of the kernel",
	"server/config/backup_target.go":                    "a file of the kernel",
	"server/console/file.go":                            "the embedded bundle",
	"server/seal_unseal.go":                             "net/http limits the body",
	"internal/sys/failpoint/machine.go":                 "only in builds for tests",
}

var (
	notProduct = regexp.MustCompile(`^(\..+|bin|console|examples|test|wire/internal)$|testdata$`)
	// wholeRead matches the calls that read to the end, unless their argument is a part of the input.
	wholeRead = regexp.MustCompile(`\b(os\.ReadFile|tls\.LoadX509KeyPair|io\.ReadAll)\((io\.LimitReader|io\.NewSectionReader)?`)
)

func TestTheProductReadsWithLimits(t *testing.T) {
	root := os.DirFS(manual.Path(t, "."))
	err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && notProduct.MatchString(path) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		readsAll := false
		for _, call := range wholeRead.FindAllStringSubmatch(manual.Read(t, path), -1) {
			readsAll = readsAll || call[2] == ""
		}
		switch _, isListed := unlimited[path]; {
		case readsAll && !isListed:
			t.Errorf("%s reads without a limit: use package bounded", path)
		case !readsAll && isListed:
			t.Errorf("%s needs no exemption", path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
