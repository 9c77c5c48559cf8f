package realcluster

import (
	"encoding/json"
	"os"
	"regexp"
	"testing"

	"github.com/kmsd/kmsd/test/kit/canary"
)

var accessKeyVariables = regexp.MustCompile(`(?s)AWS_ACCESS_KEY_ID=(\S+).*AWS_SECRET_ACCESS_KEY=(\S+)`)

// ReadAccessKey reads the env file of "kmsd app create", or the saved output of "aws iam create-access-key".
func ReadAccessKey(t testing.TB, path string) (id, secret string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if found := accessKeyVariables.FindStringSubmatch(string(text)); found != nil {
		return found[1], found[2]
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
