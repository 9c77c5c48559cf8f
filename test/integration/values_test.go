package integration_test

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/kit/archives"
)

// A valueClient calls Secrets Manager and Parameter Store on one node, as the root user.
type valueClient struct {
	m      *member
	web    *http.Client
	region string // if empty, the deployment's
}

type fields = map[string]any

func (m *member) values() valueClient {
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: m.f.tls(), MaxIdleConnsPerHost: 128}}
	m.f.t.Cleanup(web.CloseIdleConnections)
	return valueClient{m: m, web: web}
}

func (c valueClient) exchange(api, operation string, body fields) archives.Exchange {
	text, _ := json.Marshal(body) // maps of texts and numbers
	by := archives.Credential{AccessKeyID: c.m.f.root.AccessKeyID, SecretAccessKey: c.m.f.root.SecretAccessKey}
	return archives.Exchange{By: by, Service: api, Region: cmp.Or(c.region, c.m.f.region), Operation: operation, Body: string(text)}
}

// ask sends a request, again while the node cannot serve for another reason than an upgrade.
func (c valueClient) ask(api, operation string, body fields) (status int, answer string) {
	t, x := c.m.f.t, c.exchange(api, operation, body)
	t.Helper()
	poll(t, pollInterval, operation, func() bool {
		var err error
		status, answer, err = x.Ask(t.Context(), c.web, "https://"+c.m.api, time.Now())
		must(t, operation, 0, err)
		return status < http.StatusInternalServerError || strings.Contains(answer, "being upgraded")
	})
	return status, answer
}

// must sends a request that has to succeed, and whose answer has to contain the texts.
func (c valueClient) must(api, operation string, body fields, texts ...string) {
	c.m.f.t.Helper()
	status, answer := c.ask(api, operation, body)
	if status != http.StatusOK {
		c.m.f.t.Fatalf("%s: %d %s", operation, status, answer)
	}
	wantText(c.m.f.t, answer, texts...)
}

func (c valueClient) createSecret(name, value, key string) {
	c.m.f.t.Helper()
	body := fields{"Name": name, "SecretString": value, "ClientRequestToken": requestToken()}
	if key != "" {
		body["KmsKeyId"] = key
	}
	c.must("secretsmanager", "CreateSecret", body)
}

func (c valueClient) putSecret(name, value string) {
	c.m.f.t.Helper()
	c.must("secretsmanager", "PutSecretValue", fields{"SecretId": name, "SecretString": value, "ClientRequestToken": requestToken()})
}

func (c valueClient) putParameter(name, value, tier string) {
	c.m.f.t.Helper()
	c.must("ssm", "PutParameter", fields{"Name": name, "Value": value, "Type": "SecureString", "Tier": tier, "Overwrite": true})
}

func (c valueClient) wantSecret(name, value string) {
	c.m.f.t.Helper()
	c.must("secretsmanager", "GetSecretValue", fields{"SecretId": name}, `"`+value+`"`)
}

func (c valueClient) wantParameter(name, value string) {
	c.m.f.t.Helper()
	c.must("ssm", "GetParameter", fields{"Name": name, "WithDecryption": true}, `"`+value+`"`)
}

// requestToken returns a new ClientRequestToken, which has 32 to 64 characters.
func requestToken() string { return rand.Text() + rand.Text() }
