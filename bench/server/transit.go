package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// A transit is a client of Vault's Transit secrets engine.
type transit struct {
	server      *subject
	address     string
	tls         *tls.Config
	root, token string
}

const transitPolicy = `path "transit/encrypt/*" { capabilities = ["update"] }`

// setUp initializes and unseals a new Vault, and enables Transit and the audit device.
func (t *transit) setUp(ctx context.Context, auditFile string) error {
	if err := t.unseal(ctx); err != nil {
		return err
	}
	for path, in := range map[string]object{
		"sys/mounts/transit":       {"type": "transit"},
		"sys/audit/file":           {"type": "file", "options": object{"file_path": auditFile}},
		"sys/policies/acl/encrypt": {"policy": transitPolicy},
	} {
		if err := t.administer(ctx, path, in, nil); err != nil {
			return err
		}
	}
	var created struct {
		Auth struct {
			Token string `json:"client_token"`
		}
	}
	err := t.administer(ctx, "auth/token/create", object{"policies": []string{"encrypt"}}, &created)
	t.token = created.Auth.Token
	return err
}

func (t *transit) unseal(ctx context.Context) error {
	var initialized struct {
		Keys [1]string
		Root string `json:"root_token"`
	}
	if err := t.administer(ctx, "sys/init", object{"secret_shares": 1, "secret_threshold": 1}, &initialized); err != nil {
		return err
	}
	t.root = initialized.Root
	return t.administer(ctx, "sys/unseal", object{"key": initialized.Keys[0]}, nil)
}

// administer posts a request with the root token. It retries while Vault starts and elects itself.
func (t *transit) administer(ctx context.Context, path string, in object, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	var answer []byte
	if err := t.server.await(ctx, func() (err error) { answer, err = t.post(ctx, path, body); return err }); err != nil || out == nil {
		return err
	}
	return json.Unmarshal(answer, out)
}

func (t *transit) post(ctx context.Context, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+t.address+"/v1/"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Vault-Token", t.root)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: t.tls, DisableKeepAlives: true}, Timeout: answerTime}
	response, err := web.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		err = errors.Join(err, fmt.Errorf("%s: %s: %s", path, response.Status, answer))
	}
	return answer, err
}

// prepare creates the keys, of Transit's default type aes256-gcm96. The callers are those that load
// kmsd.
func (t *transit) prepare(ctx context.Context, w work) (newCaller, error) {
	var requests [][]byte
	for i := range keysInUse {
		key := fmt.Sprint("key-", i)
		if err := t.administer(ctx, "transit/keys/"+key, object{}, nil); err != nil {
			return nil, err
		}
		requests = append(requests, t.encryptRequest(key, w.size))
	}
	return func(number int) (caller, error) {
		x, err := dial(t.address, t.tls)
		return &leanCaller{x, cycle(requests, number)}, err
	}, nil
}

func (t *transit) encryptRequest(key string, size int) []byte {
	body := fmt.Sprintf(`{"plaintext":%q}`, random(size))
	return fmt.Appendf(nil, "POST /v1/transit/encrypt/%s HTTP/1.1\r\nHost: %s\r\nX-Vault-Token: %s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", key, t.address, t.token, len(body), body)
}
