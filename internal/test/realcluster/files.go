package realcluster

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/kmsd/kmsd/internal/test/canary"
)

// ReadAccessKey reads the saved output of "aws iam create-access-key".
func ReadAccessKey(t testing.TB, path string) (id, secret string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var created struct {
		AccessKey struct{ AccessKeyID, SecretAccessKey string }
	}
	if err := json.Unmarshal(text, &created); err != nil {
		t.Fatal(err)
	}
	return created.AccessKey.AccessKeyID, created.AccessKey.SecretAccessKey
}

// WantNoPlaintext fails the test if a file below dir contains the text, also in an encoded form.
func WantNoPlaintext(t testing.TB, dir, text string) {
	t.Helper()
	all := func(string) bool { return true }
	found, files, err := canary.SearchFiles(dir, all, canary.Canary{Name: "the plaintext", Secret: []byte(text)})
	if len(found) > 0 || files == 0 || err != nil {
		t.Errorf("searching %d files in %s: found %v, %v", files, dir, found, err)
	}
}
