//go:build failover

package integration_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	greedyCalls  = 20 // under way at once
	greedyBodies = 20 // that never end
)

// greedyService is a service of the cluster, whose managed keys are created on first use in any
// Region.
const greedyService = "shelf"

// greedyEnv makes the test binary run as a greedy client, and holds its settings.
const greedyEnv = "KMSD_TEST_GREEDY"

func init() {
	if text := os.Getenv(greedyEnv); text != "" {
		var g greedy
		if err := json.Unmarshal([]byte(text), &g); err != nil {
			panic(err)
		}
		g.call()
	}
}

// A greedy client runs in its own process, as it would on a separate machine. It makes as many
// requests as an account is allowed.
type greedy struct {
	Credential credential
	URL, CA    string
	Region     string
	Key        string
	Policy     string
}

// greedyContext is an encryption context of the maximum length. No pattern in greedyPolicy matches
// it, so each one scans the whole text.
var greedyContext = map[string]string{"a": strings.Repeat("a", 8000)}

// greedyPolicy is a key policy of nearly the longest legal text.
func greedyPolicy(account string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Principal":{"AWS":"%s"},"Action":"kms:*","Resource":"*"},
		{"Effect":"Deny","Principal":"*","Action":"kms:Encrypt","Resource":"*","Condition":{"StringLike":{"kms:EncryptionContext:a":["*a?b*"%s]}}}]}`,
		account, strings.Repeat(`,"*a?b*"`, 3800))
}

// A greedyCall is a call that the client repeats. Where possible it is signed only once, which
// leaves more time for calls.
type greedyCall struct {
	operation string
	callers   int
	isNew     bool // each request is different
	request   func(n int) (region string, body any)
}

// call calls until the process is killed, and prints a line for each response.
func (g *greedy) call() {
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(g.CA))
	secure := &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS12}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: secure, MaxIdleConnsPerHost: greedyCalls}}
	answers := make(chan string)
	for _, c := range []greedyCall{
		{"Encrypt", greedyCalls - 2, false, func(int) (string, any) {
			return g.Region, map[string]any{"KeyId": g.Key, "Plaintext": "eA==", "EncryptionContext": greedyContext}
		}},
		{"PutKeyPolicy", 1, true, func(n int) (string, any) {
			return g.Region, map[string]any{"KeyId": g.Key, "Policy": strings.Replace(g.Policy, "{", fmt.Sprintf(`{"Id":"%d",`, n), 1)}
		}},
		{"DescribeKey", 1, true, func(n int) (string, any) {
			return fmt.Sprintf("xx-nowhere-%d", n), map[string]any{"KeyId": "alias/aws/" + greedyService}
		}},
	} {
		for range c.callers {
			go g.repeat(client, c, answers)
		}
	}
	for range greedyBodies {
		go func() {
			for {
				answers <- "a body without end: " + g.sendForever(secure)
			}
		}()
	}
	for answer := range answers {
		fmt.Println(answer)
	}
}

func (g *greedy) repeat(client *http.Client, c greedyCall, answers chan<- string) {
	var signed *http.Request
	var body []byte
	for n := os.Getpid() * 1000; ; n++ { // avoid repeating the requests of earlier clients
		if signed == nil || c.isNew {
			region, content := c.request(n)
			var err error
			if body, err = json.Marshal(content); err != nil {
				panic(err)
			}
			signed = g.request(c.operation, region, string(body))
		}
		req := signed.Clone(signed.Context())
		req.Body = io.NopCloser(bytes.NewReader(body))
		answers <- c.operation + ": " + send(client, req)
	}
}

func (g *greedy) request(operation, region, body string) *http.Request {
	req, err := http.NewRequest(http.MethodPost, g.URL, strings.NewReader(body))
	if err == nil {
		req.Header.Set("Content-Type", "application/x-amz-json-1.1")
		req.Header.Set("X-Amz-Target", "TrentService."+operation)
		err = sign(req, body, g.Credential, "kms", region)
	}
	if err != nil {
		panic(err)
	}
	return req
}

// send returns the response's status, or why there is none.
func send(client *http.Client, req *http.Request) string {
	resp, err := client.Do(req)
	if err != nil {
		return "none"
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return "none"
	}
	return resp.Status
}

// sendForever sends a part of a body, and then waits for what the node does about it.
func (g *greedy) sendForever(secure *tls.Config) string {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}, Timeout: time.Minute}
	body, more := io.Pipe()
	defer body.Close()
	go func() { _, _ = more.Write(bytes.Repeat([]byte{' '}, 1<<16)) }()
	req := g.request("Encrypt", g.Region, "")
	req.Body, req.ContentLength = body, -1
	return send(client, req)
}
