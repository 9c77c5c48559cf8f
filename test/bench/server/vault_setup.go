package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

const vaultPolicy = `
path "transit/encrypt/*" { capabilities = ["update"] }
path "transit/decrypt/*" { capabilities = ["update"] }
path "transit/datakey/*" { capabilities = ["update"] }
path "transit/hmac/*"    { capabilities = ["update"] }
path "transit/sign/*"    { capabilities = ["update"] }
path "transit/keys/*"    { capabilities = ["create", "update"] }
path "secret/data/*"     { capabilities = ["create", "update", "read"] }`

// A vaultCall is a POST, or a GET if it has no body.
type vaultCall struct {
	Path string
	Body object
}

// A vaultResponse has the fields of all responses.
type vaultResponse struct {
	Data     object
	Warnings []string
	Keys     [1]string
	Root     string `json:"root_token"`
	Auth     struct {
		Token string `json:"client_token"`
	}
}

// setUp forms the cluster, and enables Transit, KV version 2 and the audit device.
func (v *vault) setUp(ctx context.Context, auditFile string) error {
	initialized, err := v.administer(ctx, vaultCall{"sys/init", object{"secret_shares": 1, "secret_threshold": 1}})
	if err != nil {
		return err
	}
	v.root = initialized.Root
	unseal := vaultCall{"sys/unseal", object{"key": initialized.Keys[0]}}
	_, err = v.administer(ctx, unseal,
		vaultCall{"sys/mounts/transit", object{"type": "transit"}},
		vaultCall{"sys/mounts/secret", object{"type": "kv", "options": object{"version": "2"}}},
		vaultCall{"secret/config", object{"max_versions": versionsKept}},
		vaultCall{"sys/audit/file", object{"type": "file", "options": object{"file_path": auditFile}}},
		vaultCall{"sys/policies/acl/bench", object{"policy": vaultPolicy}},
	)
	if err != nil {
		return err
	}
	join := vaultCall{"sys/storage/raft/join", object{"leader_api_addr": "https://" + v.addresses[0], "leader_ca_cert": string(v.ca)}}
	for _, address := range v.addresses[1:] {
		if _, err := v.administerNode(ctx, address, join, unseal); err != nil {
			return err
		}
	}
	return v.await(ctx, func() error { return v.checkVoters(ctx) })
}

// checkVoters returns an error unless all nodes vote. A new node is a non-voter for ten seconds or more.
func (v *vault) checkVoters(ctx context.Context) error {
	answer, err := v.send(ctx, v.addresses[0], vaultCall{Path: "sys/storage/raft/configuration"})
	voters := bytes.Count(answer, []byte(`"voter":true`))
	if err == nil && voters < len(v.addresses) {
		return fmt.Errorf("%d of %d nodes vote", voters, len(v.addresses))
	}
	return err
}

// logIn gets the callers' token. Vault's counterpart of a role session is a login with AppRole.
func (v *vault) logIn(ctx context.Context, kind string) error {
	calls := []vaultCall{{"auth/token/create", object{"policies": []string{"bench"}}}}
	if kind == roleClient {
		secret := random(24)
		calls = []vaultCall{
			{"sys/auth/approle", object{"type": "approle"}},
			{"auth/approle/role/bench", object{"role_id": "bench", "token_policies": "bench", "token_ttl": "1h"}},
			{"auth/approle/role/bench/custom-secret-id", object{"secret_id": secret}},
			{"auth/approle/login", object{"role_id": "bench", "secret_id": secret}},
		}
	}
	response, err := v.administer(ctx, calls...)
	v.token = response.Auth.Token
	return err
}

// administer makes calls with the root token, and returns the last response. It retries while Vault
// starts and holds its election.
func (v *vault) administer(ctx context.Context, calls ...vaultCall) (vaultResponse, error) {
	return v.administerNode(ctx, v.addresses[0], calls...)
}

func (v *vault) administerNode(ctx context.Context, address string, calls ...vaultCall) (last vaultResponse, err error) {
	var answer []byte
	for _, call := range calls {
		err = v.await(ctx, func() (err error) {
			answer, err = v.send(ctx, address, call)
			return err
		})
		if err != nil {
			return last, err
		}
	}
	if len(answer) > 0 {
		err = json.Unmarshal(answer, &last)
	}
	return last, err
}

func (v *vault) send(ctx context.Context, address string, call vaultCall) ([]byte, error) {
	method, body := call.encode()
	request, err := http.NewRequestWithContext(ctx, method, "https://"+address+"/v1/"+call.Path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Vault-Token", v.root)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: v.tls, DisableKeepAlives: true}, Timeout: answerTime}
	response, err := web.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		err = errors.Join(err, fmt.Errorf("%s: %s: %s", call.Path, response.Status, answer))
	}
	return answer, err
}

func (c vaultCall) encode() (method string, body []byte) {
	if c.Body == nil {
		return http.MethodGet, nil
	}
	body, _ = json.Marshal(c.Body) // strings, numbers and booleans cannot fail
	return http.MethodPost, body
}
