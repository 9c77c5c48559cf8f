package commandtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/pod"
)

func TestOfflineCommandsPrintJSON(t *testing.T) {
	t.Parallel()
	member := func(name, prefix, input string, args ...string) string {
		t.Helper()
		var out map[string]string
		got := newMachine(t).runWithInput(input, append(args, "--json")...)
		if err := json.Unmarshal([]byte(got.out), &out); err != nil || !strings.HasPrefix(out[name], prefix) {
			t.Fatalf("%q: got %+v, %v", args, got, err)
		}
		return out[name]
	}
	member("recipient", "age1kmsd", "", "age", "recipient", "--key=alias/shop")
	member("identity", "AGE-PLUGIN-", "", "age", "identity", "--account=111122223333")
	file := filepath.Join(t.TempDir(), "identity")
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	recipients, err := age.ParseRecipients(strings.NewReader(member("recoveryRecipient", "age1", "", "kubernetes", "identity", file)))
	if err != nil {
		t.Fatal(err)
	}
	var sealed bytes.Buffer
	armored := armor.NewWriter(&sealed)
	w, err := age.Encrypt(armored, recipients...)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(w, pod.CredentialFormat, "111122223333", "AKIAEXAMPLE", "a+b/c")
	w.Close()
	armored.Close()
	member("secretAccessKey", "a+b/c", sealed.String(), "kubernetes", "credential", "--recovery-identity", file)
}
