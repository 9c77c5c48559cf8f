package clients_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

const (
	envelopeProgram  = "examples/python/envelope.py"
	customersProgram = "examples/python/customer_keys.py"
)

// auditOnTerminal makes a search wait for the record that the page shows, and print a table as on a terminal.
const auditOnTerminal = `
kmsd() {
	[[ $1 == audit ]] || { command kmsd "$@"; return; }
	timeout 120 sh -c "until kmsd $* --region $AWS_REGION | grep -q GenerateDataKey; do sleep 0.2; done"
	script -qec "kmsd $*" /dev/null
}`

// TestKeyPages runs the pages about keys as TestTour does. They have their own cluster, because they need a
// second account and report on all Regions. test/adoption runs the rest of the page on signing.
func TestKeyPages(t *testing.T) {
	t.Parallel()
	c, err := start(binaryPath, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.stop(t.Failed()); err != nil {
			t.Error(err)
		}
	})
	const createAccount = `kmsd account create --account-id 222233334444 --endpoint "$AWS_ENDPOINT_URL"`
	for _, page := range []struct{ name, text, region, prelude string }{
		{"keys", manual.Read(t, manual.Keys) + manual.Read(t, manual.ManyKeys), "us-east-1", auditOnTerminal},
		{"encryption", manual.Read(t, manual.Encryption), "us-east-2", ""},
		{"customers", manual.Read(t, manual.CustomerKeys), "eu-west-3", ""},
		{"signing", manual.Section(t, manual.Signing, "Sign and verify"), "us-west-1", ""},
		{"rotation", manual.Read(t, manual.KeyRotation) + manual.Read(t, manual.ReEncrypt), "us-west-2", ""},
		{"sharing", manual.Read(t, manual.KeySharing), "eu-west-2", createAccount},
	} {
		t.Run(page.name, func(t *testing.T) {
			t.Parallel()
			shell := c.tourShell(t, page.region)
			shell.Prelude += "\n" + page.prelude
			shell.Replace = append(shell.Replace, "python3", debianPython, envelopeProgram, manual.Path(t, envelopeProgram),
				customersProgram, manual.Path(t, customersProgram))
			shell.Run(t, manual.Steps(page.text))
		})
	}
}

func TestEncryptionPageQuotesItsProgram(t *testing.T) {
	t.Parallel()
	quoted := manual.Block(t, manual.Read(t, manual.Encryption), "python")
	if !strings.Contains(manual.Read(t, envelopeProgram), quoted) {
		t.Errorf("%s shows code that is not in %s", manual.Encryption, envelopeProgram)
	}
}
