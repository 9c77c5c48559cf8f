package kmipapi_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// The files of test cases that come with github.com/ovh/kmip-go: OASIS's, and the library's variants of them.
// docs/reference/kmip.md has these numbers.
const (
	oasisCases      = 410
	applicableCases = 275
)

// An exclusion says why the cases whose names match a pattern do not apply.
type exclusion struct{ pattern, reason string }

var exclusions = []exclusion{
	{`/TC-(9[1-4]|133|REKEY)-`, "Re-key is not served"},
	{`/TC-101-`, "Archive and Recover are not served"},
	{`/TC-(51|95)-`, "Check, Get Usage Allocation and Obtain Lease are not served"},
	{`/(CS-AC-M-[1-8]|TC-ECDSA-SIGN)-`, "Sign, Signature Verify, MAC, MAC Verify and Hash are not served"},
	{`/CS-RNG-`, "RNG Retrieve and RNG Seed are not served"},
	{`/TC-DERIVEKEY-`, "Derive Key is not served"},
	{`/TC-NP-`, "the server sends no Notify or Put"},
	{`/TC-(132|134|ECC-3|PKCS12)-`, "certificates are not stored"},
	{`/TC-(SJ|PGP|MDO)-`, "split keys, PGP keys and objects without a value are not stored"},
	{`/TC-31[24]-|v1\.[0-3]/SASED-M-[23]-`, "templates, which KMIP 1.3 deprecates, are not stored"},
	{`/(TC-14[12]|TC-WRAP|AX-M-2)-`, "keys are not wrapped or unwrapped"},
	{`/AX-M-1-`, "batches are not undone"},
	{`/(CS-BC-M-GCM-3|TC-STREAM-ENC)-`, "Encrypt and Decrypt do not stream"},
	{`/TC-32-`, "responses are never asynchronous"},
	{`/TC-15[13]-`, "there is no group with keys that the server makes on demand, or with a default member"},
	{`/TC-11[12]-`, "the certificate identifies a client, not a credential in the message"},
	{`/TC-(122|Q-PROF)-`, "Query reports no vendor extensions and claims no profiles"},
	{`/(SKFF-O|TC-81)-`, "SKIPJACK, two-key 3DES and RSA with 1,024 bits are too weak to generate"},
	{`v1\.3/CS-BC-M-6-13$`, "the file is wrong: its ciphertext is not that of its key, unlike in 1.2 and 1.4"},
	{`v1\.2/TC-ECC-2-`, "it expects a key that was registered as encrypted PKCS #8 to be returned decrypted"},
	{`/CS-BC-M-7-12-Encrypt-with-All-Fields`, "the file only illustrates the encoding: it uses an object that it never creates"},
	{`/TC-SK-CREATE-`, "the file is wrong: it encrypts with a Pre-Active key"},
	{`/OMOS-O-1-14$`, "the file is wrong: it answers a request of 1.4 in 1.3"},
}

// sequels are the cases that use the objects of the previous one.
var sequels = regexp.MustCompile(`/(SASED|TL)-M-3-`)

// caseFiles returns the paths of the cases. The module cache has them, because this package imports the library.
func caseFiles(t testing.TB) []string {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/ovh/kmip-go").Output()
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "kmiptest", "testdata", "v1.*", "*.xml"))
	if err != nil || len(files) != oasisCases {
		t.Fatalf("got %d cases and %v, want %d", len(files), err, oasisCases)
	}
	return files
}

// caseName returns a name such as v1.0/SKLC-M-1-10-SymmetricKeyLifecycle-1.
func caseName(path string) string {
	return filepath.Base(filepath.Dir(path)) + "/" + strings.ReplaceAll(strings.TrimSuffix(filepath.Base(path), ".xml"), "_", "-")
}

// TestOASIS also runs the excluded cases with KMSD_TEST_FULL=1, and then fails if one of them passes.
func TestOASIS(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	k, passed, used := start(t), 0, map[exclusion]int{}
	patterns := make([]*regexp.Regexp, len(exclusions))
	for i, e := range exclusions {
		patterns[i] = regexp.MustCompile(e.pattern)
	}
	var r *replay
	for n, path := range caseFiles(t) {
		name := caseName(path)
		i := slices.IndexFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) })
		if i >= 0 {
			if used[exclusions[i]]++; !sweep.Full() {
				continue
			}
		}
		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !sequels.MatchString(name) {
			r = &replay{client: k.client(fmt.Sprint("case-", n)), values: map[string]string{}, generated: map[string]bool{}}
		}
		switch err := r.run(file); {
		case i >= 0 && err == nil:
			t.Errorf("%s passes, but is excluded: %s", name, exclusions[i].reason)
		case i < 0 && err != nil:
			t.Errorf("%s: %v", name, err)
		case i < 0:
			passed++
		}
	}
	for _, e := range exclusions {
		if t.Logf("%3d do not apply: %s", used[e], e.reason); used[e] == 0 {
			t.Errorf("%s matches no case", e.pattern)
		}
	}
	k.same("cases that pass", passed, applicableCases)
}
