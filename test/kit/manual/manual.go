// Package manual locates the pages of the manual for tests that run their commands or compare
// them with the code. Moving a page requires changing only this package and the links to the
// page, which this package's tests check.
//
// Only tests import it. It reads only the repository.
package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The pages that tests read.
const (
	Readme = "README.md"
	Index  = "docs/README.md"

	Accounts      = "docs/operate/accounts.md"
	Apps          = "docs/use/apps.md"
	Team          = "docs/use/team.md"
	AccessInGit   = "docs/use/access-in-git.md"
	Leavers       = "docs/use/leavers.md"
	AccessReview  = "docs/operate/access-review.md"
	Audit         = "docs/operate/audit.md"
	Backup        = "docs/operate/backup.md"
	Doctor        = "docs/operate/doctor.md"
	Commands      = "docs/reference/commands.md"
	Compatibility = "docs/reference/compatibility.md"
	Configuration = "docs/reference/configuration.md"
	Containers    = "docs/operate/containers.md"
	CustomerKeys  = "docs/use/customer-keys.md"
	Encryption    = "docs/use/envelope-encryption.md"
	Explain       = "docs/use/access-denied.md"
	ExternalKeys  = "docs/use/xks-proxy.md"
	Federation    = "docs/use/federation.md"
	Install       = "docs/operate/install.md"
	Keys          = "docs/use/keys.md"
	KeyRotation   = "docs/use/key-rotation.md"
	KeySharing    = "docs/use/key-sharing.md"
	Limits        = "docs/reference/limits.md"
	ManyKeys      = "docs/use/many-keys.md"
	Metrics       = "docs/reference/metrics.md"
	MoreValues    = "docs/use/more-values.md"
	Operations    = "docs/operate/operations.md"
	Parameters    = "docs/use/parameters.md"
	Permissions   = "docs/reference/permissions.md"
	ReEncrypt     = "docs/use/re-encrypt.md"
	Seals         = "docs/operate/seals.md"
	Run           = "docs/use/run.md"
	Secrets       = "docs/use/secrets.md"
	SecretsTools  = "docs/use/secrets-tools.md"
	Services      = "docs/use/services.md"
	Usage         = "docs/operate/usage.md"
	Values        = "docs/reference/values.md"
	Warnings      = "docs/reference/warnings.md"
)

// Path returns the path of a file of the repository, given relative to its root. The test may
// run in any directory of the repository, those of other modules included.
func Path(t testing.TB, file string) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "LICENSE")); err == nil {
			return filepath.Join(dir, filepath.FromSlash(file))
		}
		if dir == filepath.Dir(dir) {
			t.Fatal("the test does not run in the repository")
		}
		dir = filepath.Dir(dir)
	}
}

// Read returns a page.
func Read(t testing.TB, page string) string {
	t.Helper()
	text, err := os.ReadFile(Path(t, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Section returns the text of a page from a second-level heading to the next one.
func Section(t testing.TB, page, heading string) string {
	t.Helper()
	_, rest, found := strings.Cut(Read(t, page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, heading)
	}
	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}
