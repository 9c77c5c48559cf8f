package commandtest

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

var (
	consoleLink = regexp.MustCompile(`(http://\S+)/console/#signin=([\w-]+)&region=` + testRegion + "\n")
	devExports  = regexp.MustCompile(`^export AWS_ENDPOINT_URL=(\S+) AWS_ACCESS_KEY_ID=(\S+) AWS_SECRET_ACCESS_KEY=(\S+) .*\n$`)
)

// devProcess is a running "kmsd dev".
type devProcess struct {
	endpoint string
	log      testtext.Buffer
	stop     func()
}

// runDev starts "kmsd dev" on the ports from 9400 on. Commands then use the root credential.
func (m *machine) runDev(args ...string) *devProcess {
	d, out, ended := new(devProcess), new(testtext.Buffer), make(chan struct{})
	ctx, cancel := context.WithCancel(m.t.Context())
	p := m.process(out, &d.log)
	go func() {
		defer close(ended)
		if code := run(ctx, append([]string{"dev", "--region", testRegion}, args...), p); code != cli.ExitOK {
			m.t.Errorf("kmsd dev exited with %d: %s", code, d.log.Bytes())
		}
	}()
	d.stop = func() {
		cancel()
		<-ended
	}
	m.t.Cleanup(d.stop)
	until(m.t, "kmsd dev to be ready", func() bool { return devExports.Match(out.Bytes()) })
	synctest.Wait() // for the log
	exports := devExports.FindStringSubmatch(string(out.Bytes()))
	d.endpoint = exports[1]
	m.useKey(exports[2], exports[3])
	return d
}

// browse sends an unsigned request, and returns the status and the body of the response.
func browse(t *testing.T, client *http.Client, method, url, body string) (int, []byte) {
	request, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	response, err := client.Do(request)
	if err != nil {
		t.Error(err)
		return 0, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, text
}

// useLink sends the link in a text to all endpoints at once, and checks that exactly one accepts it.
// It returns a client of the link's endpoint that calls as the page would.
func useLink(t *testing.T, browser *http.Client, text string, endpoints ...string) *awskms.Client {
	t.Helper()
	link := consoleLink.FindStringSubmatch(text)
	if link == nil {
		t.Fatalf("there is no link in %q", text)
	}
	var session admin.ConsoleLoginResponse
	var wg sync.WaitGroup
	statuses, bodies := make([]int, len(endpoints)), make([][]byte, len(endpoints))
	for i, endpoint := range endpoints {
		wg.Go(func() {
			statuses[i], bodies[i] = browse(t, browser, "POST", endpoint+"/v1/console/login", `{"token":"`+link[2]+`"}`)
		})
	}
	wg.Wait()
	winner := slices.Index(statuses, http.StatusOK)
	if winner < 0 || slices.Contains(statuses[winner+1:], http.StatusOK) || json.Unmarshal(bodies[winner], &session) != nil {
		t.Fatalf("got %v, want one success", statuses)
	}
	options := awskms.Options{
		BaseEndpoint: &link[1], Region: testRegion, HTTPClient: browser, Retryer: persistentRetryer(),
		Credentials: credentials.NewStaticCredentialsProvider(session.AccessKeyID, string(session.SecretAccessKey), string(session.SessionToken)),
	}
	return awskms.New(options, awskms.WithAPIOptions(smithyhttp.AddHeaderValue("Origin", link[1])))
}

func TestConsoleLinkWorksOnceInTheCluster(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		d, browser := m.runDev(), &http.Client{Transport: m.transport()}
		nodes := []string{"http://127.0.0.1:9400", "http://127.0.0.1:9401", "http://127.0.0.1:9402"}
		useLink(t, browser, string(d.log.Bytes()), nodes...)
		got := m.run("console", "--endpoint", nodes[2], "--region", testRegion)
		page := useLink(t, browser, got.out, slices.Concat(nodes, nodes)...)

		// Frequent calls move the connection to the fast path, which must hand it back for a file.
		key, err := page.CreateKey(t.Context(), &awskms.CreateKeyInput{})
		for i := 0; i < 40 && err == nil; i++ {
			_, err = page.Encrypt(t.Context(), &awskms.EncryptInput{KeyId: key.KeyMetadata.KeyId, Plaintext: []byte("x")})
		}
		if status, body := browse(t, browser, "GET", nodes[2]+"/console", ""); err != nil || status != http.StatusOK {
			t.Errorf("got %v, then %d %s", err, status, body)
		}
	})
}

func TestConsoleTurnedOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		m.env["KMSD_DEV_CONSOLE_ENABLED"] = "false"
		d, browser := m.runDev("--nodes", "1"), &http.Client{Transport: m.transport()}
		if status, _ := browse(t, browser, "GET", d.endpoint+"/console/", ""); status != http.StatusNotFound || len(d.log.Bytes()) > 0 {
			t.Errorf("got %d and the log %q", status, d.log.Bytes())
		}
		if _, body := browse(t, browser, "POST", d.endpoint+"/v1/console/login", `{"token":"x"}`); !strings.Contains(string(body), "UnknownOperation") {
			t.Errorf("a sign-in: %s", body)
		}
		if got := m.run("console", "--endpoint", d.endpoint); got.code != cli.ExitRefused || !strings.Contains(got.err, "--console-enabled=false") {
			t.Errorf("got %+v", got)
		}
		m.useKey("", "")
		if got := m.run("console", "--endpoint", d.endpoint); got.code != cli.ExitUsage || !strings.Contains(got.err, "AWS_ACCESS_KEY_ID") {
			t.Errorf("without credentials: %+v", got)
		}
	})
}

// The second run adds nothing, and keeps what the user has changed.
func TestDemoOnKeptData(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, data := newSimulatedMachine(t), filepath.Join(memnet.TempDir(t), "data")
		for range 2 {
			d := m.runDev("--nodes", "1", "--demo", "--data", data)
			page := useLink(t, &http.Client{Transport: m.transport()}, string(d.log.Bytes()), d.endpoint)
			keys, err := page.ListKeys(t.Context(), &awskms.ListKeysInput{})
			if err != nil || len(keys.Keys) != 16 {
				t.Fatalf("got %+v, %v; want 14 sample keys and 2 AWS managed keys", keys, err)
			}
			key, err := page.DescribeKey(t.Context(), &awskms.DescribeKeyInput{KeyId: aws.String("alias/payments")})
			if err == nil {
				_, err = page.DisableKey(t.Context(), &awskms.DisableKeyInput{KeyId: key.KeyMetadata.KeyId})
			}
			objects := m.run("kmip", "object", "list", "--endpoint", d.endpoint, "--group=storage-gateway")
			if n := strings.Count(objects.out, "SymmetricKey"); n != 3 {
				t.Errorf("got %d sample KMIP objects, want 3: %s", n, objects.err)
			}
			shown := m.run("key", "show", "prod/pay/orders", "--region", testRegion, "--endpoint", d.endpoint)
			if !strings.Contains(shown.out, "team pay") || !strings.Contains(shown.out, "app storefront (only encrypt)") {
				t.Errorf("got %+v, want an owner and a share", shown)
			}
			denied := m.run("audit", "search", "--endpoint", d.endpoint, "--limit=0", "--json")
			if n := strings.Count(denied.out, `"AccessDenied"`); err != nil || n != 8 {
				t.Errorf("got %v and %d denied calls, want 8: %s", err, n, denied.err)
			}
			d.stop()
		}
	})
}

func TestServerServesTheConsoleOverHTTP2(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const role = "arn:aws:iam::123456789012:role/auditor"
		n := newSimulatedNode(t)
		n.init()
		n.serve("--console-issuer=https://login.example.com", "--console-client=kmsd", "--console-roles="+role)
		browser := n.https(n.created.CAFile)
		browser.Transport.(*http.Transport).ForceAttemptHTTP2 = true
		page, err := browser.Get("https://" + n.api + "/console/")
		if err != nil {
			t.Fatal(err)
		}
		defer page.Body.Close()
		policy := page.Header.Get("Content-Security-Policy")
		if page.ProtoMajor != 2 || !page.Uncompressed || !strings.Contains(policy, "connect-src 'self' https://login.example.com;") {
			t.Errorf("got %+v", page)
		}
		want := `{"regions":[],"oidc":{"issuer":"https://login.example.com","clientId":"kmsd",` +
			`"scopes":["openid","email","profile"],"roles":["` + role + `"],` +
			`"accountId":"123456789012","cliClientId":"kmsd","groupsClaim":"groups"}}` + "\n"
		if _, got := browse(t, browser, "GET", "https://"+n.api+"/console/config.json", ""); string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
