package commandtest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// seedFixtures are for the seed file of the manual. Like users' fixtures, they must never change.
var seedFixtures = []struct{ service, operation, body, want string }{
	{"kms", "Decrypt", `{"CiphertextBlob":"AQEBJ3bJ3uBGSBSpYODvbKz2Pw5UF/2MLbIQ/1pX3btgx9cxT7hgoyQAnOtPptILyHTRVevhoXhox4Zj` +
		`deQjlvNYTsJsGM6CNvPdgK5+rB3qGOEj4ve/37SXIviHvxEioEuQdIL7fn6i//o0gbhBiOyYvd1ibw=="}`, `"Plaintext":"Zml4dHVyZQ=="`},
	// Python's hashlib and hmac computed this MAC from the derivation.
	{"kms", "GenerateMac", `{"KeyId":"alias/tokens","Message":"Zml4dHVyZQ==","MacAlgorithm":"HMAC_SHA_256"}`,
		"8IpXQqAYVS/0dsEGxIcWAd0woS3pM8v8d6bvJ7obRM0="},
	{"kms", "Verify", `{"KeyId":"alias/releases","Message":"Zml4dHVyZQ==","SigningAlgorithm":"ECDSA_SHA_256","Signature":` +
		`"MEUCIQDqHlu6i56Zl51uaGwruUIkiaMF0ilOlseoqG8SN+KGdAIgHZUnX5Ij54poaoF19L9D9wKacIYp604qzZcADFqtg8g="}`, `"SignatureValid":true`},
	{"kms", "DescribeKey", `{"KeyId":"alias/invoices"}`, "key/1234abcd-12ab-34cd-56ef-1234567890ab"},
	{"secretsmanager", "GetSecretValue", `{"SecretId":"payments/database"}`,
		`payments/database-DjRcbc","Name":"payments/database","VersionId":"c0f442a0-90a9-4fc2-b57f-8cf37c6fe4f8","SecretString":"{\"username\"`},
	{"ssm", "GetParameter", `{"Name":"/payments/port"}`, `"Value":"5432"`},
	{"ssm", "GetParameter", `{"Name":"/payments/token","WithDecryption":true}`, `"Value":"for-tests"`},
}

func pageSeed(t *testing.T) string {
	return manual.Block(t, manual.Section(t, manual.Testing, "Seed files"), "yaml")
}

func seedFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "seed.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// runSeeded starts "kmsd dev" with a seed file, and returns a function that calls it.
func (m *machine) runSeeded(text string, args ...string) (*devProcess, func(service, operation, body string) string) {
	d := m.runDev(append([]string{"--region", "us-east-1", "--test-credentials", "--seed", seedFile(m.t, text)}, args...)...)
	client := &http.Client{Transport: m.transport()}
	return d, func(service, operation, body string) string {
		x := archives.Exchange{
			By:      archives.Credential{AccessKeyID: "kmsdtestaccesskey", SecretAccessKey: "kmsdtestsecretkey"},
			Service: service, Region: "us-east-1", Operation: operation, Body: body,
		}
		_, answer, err := x.Ask(m.t.Context(), client, d.endpoint, time.Now())
		if err != nil {
			m.t.Fatal(err)
		}
		return answer
	}
}

func TestSeededFixturesStayValid(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	page := pageSeed(t)
	others, parameters, _ := strings.Cut(page, "parameters:\n")
	extended := strings.Replace(others, "keys:\n  - alias: orders\n", `keys:
  - {alias: orders, region: eu-west-1}
  - {id: mrk-0123456789abcdef0123456789abcdef, spec: ML_KEM_768}
  - alias: guarded
    policy:
      Version: 2012-10-17
      Statement: [{Effect: Allow, Principal: {AWS: 123456789012}, Action: "kms:*", Resource: "*"}]
  - {alias: alias/orders, description: now described}
`, 1)
	for nodes, text := range map[string]string{"3": page, "1": "parameters:\n" + parameters + extended} {
		synctest.Test(t, func(t *testing.T) {
			_, call := newSimulatedMachine(t).runSeeded(text, "--nodes", nodes)
			for _, f := range seedFixtures {
				if got := call(f.service, f.operation, f.body); !strings.Contains(got, f.want) {
					t.Errorf("%s: got %s, want %s", f.operation, got, f.want)
				}
			}
		})
	}
}

func TestSeededDataDirectory(t *testing.T) {
	t.Parallel()
	page := pageSeed(t)
	synctest.Test(t, func(t *testing.T) {
		m, data := newSimulatedMachine(t), filepath.Join(memnet.TempDir(t), "data")
		flags := []string{"--nodes", "1", "--data", data}
		d, call := m.runSeeded(page, flags...)
		call("ssm", "PutParameter", `{"Name":"/payments/port","Value":"changed","Overwrite":true}`)
		call("secretsmanager", "DeleteSecret", `{"SecretId":"payments/database"}`)
		d.stop()

		d, call = m.runSeeded(page+"  - {name: added, value: later}\n", flags...)
		for name, want := range map[string]string{"/payments/port": "changed", "added": "later"} {
			if got := call("ssm", "GetParameter", `{"Name":"`+name+`"}`); !strings.Contains(got, want) {
				t.Errorf("after a restart: got %s, want %s", got, want)
			}
		}
		d.stop()

		other := seedFile(t, strings.Replace(page, "HMAC_256", "HMAC_512", 1))
		m.wantRefusal("line 3: the data directory has this key with another spec", append([]string{"dev", "--seed", other}, flags...)...)
		m.wantRefusal("is only for kmsd dev", "server", "--data", filepath.Join(data, "node0"), "--seal", "file:"+filepath.Join(data, "seal.key"),
			"--seal-on-same-disk", "--cluster-listen", "127.0.0.1:9500", "--api-listen", "127.0.0.1:9400")

		d = m.runDev(flags...) // it remains for tests without the flags
		//lint:ignore SA1019 Recovery identities are X25519 keys.
		identity, err := age.GenerateX25519Identity()
		if err != nil {
			t.Fatal(err)
		}
		if got := m.run("backup", "recipients", identity.Recipient().String(), "--yes", "--endpoint", d.endpoint); got.code != cli.ExitOK {
			t.Fatalf("setting the recipients: %+v", got)
		}
		m.wantRefusal("makes no backups", "backup", "create", "-o", filepath.Join(t.TempDir(), "backup"), "--endpoint", d.endpoint)
		m.wantRefusal("admits no nodes", "token", "create", "--endpoint", d.endpoint)
	})
}

func (m *machine) wantRefusal(want string, args ...string) {
	m.t.Helper()
	if got := m.run(args...); got.code == cli.ExitOK || got.out != "" || !strings.Contains(got.err, want) {
		m.t.Errorf("kmsd %s: got %+v, want %q", args[0], got, want)
	}
}

func TestDevRefusesBadSeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		for text, want := range map[string]string{
			"keys:\n- alias: a\n- alis: b":                 "seed.yaml: line 3: unknown field alis",
			"keys:\n- alias: a\n- {alias: b, policy: '{'}": "seed.yaml: line 3: CreateKey: MalformedPolicyDocumentException",
		} {
			m.wantRefusal(want, "dev", "--nodes", "1", "--seed", seedFile(t, text))
		}
	})
}

// A client that waits for /readyz finds the last entry of the file.
func TestDevIsReadyAfterSeeding(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, text := newSimulatedMachine(t), "keys:\n"
		for i := range 40 {
			text += fmt.Sprintf("- alias: k%d\n", i)
		}
		found, client := make(chan string), &http.Client{Transport: m.transport()}
		go func() {
			for !isReady(client, "http://127.0.0.1:9400") {
				time.Sleep(time.Millisecond)
			}
			x := archives.Exchange{
				By:      archives.Credential{AccessKeyID: "kmsdtestaccesskey", SecretAccessKey: "kmsdtestsecretkey"},
				Service: "kms", Region: "us-east-1", Operation: "DescribeKey", Body: `{"KeyId":"alias/k39"}`,
			}
			_, answer, err := x.Ask(t.Context(), client, "http://127.0.0.1:9400", time.Now())
			found <- fmt.Sprint(answer, err)
		}()
		m.runSeeded(text, "--nodes", "1")
		if got := <-found; !strings.Contains(got, "KeyMetadata") {
			t.Errorf("when the cluster was ready: %s", got)
		}
	})
}

func isReady(client *http.Client, endpoint string) bool {
	response, err := client.Get(endpoint + "/readyz")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// The simulated machine's network reaches nothing outside the test.
func TestDevBeyondLoopback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		m.wantRefusal("unless you add --expose", "dev", "--listen", ":9400")
		m.wantRefusal("unless you add --expose", "dev", "--kmip-listen", ":5696")
		for address, warns := range map[string]bool{"0.0.0.0:9400": true, "127.0.0.1:9410": false} {
			d := m.runDev("--nodes", "1", "--expose", "--listen", address)
			if log := string(d.log.Bytes()); strings.Contains(log, "WARNING") != warns {
				t.Errorf("on %s, it prints %q", address, log)
			}
			d.stop()
		}
	})
}
