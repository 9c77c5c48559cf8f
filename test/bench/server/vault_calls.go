package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
)

// A transitOperation is Vault's counterpart of a KMS operation, with the same algorithm.
type transitOperation struct {
	key           object // the request that creates the key
	endpoint      string
	input, output string // the fields for the message and for the result
	options       object
}

var aesKey = object{"type": "aes256-gcm96"}

var transitOperations = map[string]transitOperation{
	"Encrypt":         {aesKey, "encrypt", "plaintext", "ciphertext", nil},
	"Decrypt":         {aesKey, "decrypt", "ciphertext", "plaintext", nil},
	"GenerateDataKey": {aesKey, "datakey/plaintext", "bits", "plaintext", nil},
	"GenerateMac":     {object{"type": "hmac", "key_size": 32}, "hmac", "input", "hmac", object{"algorithm": "sha2-256"}},
	"SignEd25519":     {object{"type": "ed25519"}, "sign", "input", "signature", nil},
	"SignECDSA": {object{"type": "ecdsa-p256"}, "sign", "input", "signature",
		object{"prehashed": true, "hash_algorithm": "sha2-256"}},
	"SignRSA": {object{"type": "rsa-2048"}, "sign", "input", "signature",
		object{"prehashed": true, "hash_algorithm": "sha2-256", "signature_algorithm": "pss", "salt_length": "hash"}},
}

// callers creates what a workload needs. The callers are of the same type as those that load kmsd.
func (v *vault) callers(ctx context.Context, w work) (newCaller, error) {
	switch w.op {
	case "CreateKey":
		return v.writers(func() (vaultCall, error) { return vaultCall{"transit/keys/" + rand.Text(), aesKey}, nil }), nil
	case "PutSecretValue":
		var writes writeCounter
		open := v.writers(func() (vaultCall, error) {
			secret, _, err := writes.next()
			return kvWrite(secret, w.size), err
		})
		return open, createSecrets(open)
	case "GetSecretValue":
		calls, err := v.kvReads(ctx, w.size)
		return v.readers(calls), err
	}
	calls, err := v.transitCalls(ctx, w)
	return v.readers(calls), err
}

// readers repeat the same calls.
func (v *vault) readers(calls []vaultCall) newCaller {
	var texts [][]byte
	for _, call := range calls {
		texts = append(texts, v.text(call))
	}
	return func(number int) (caller, error) { return v.open(cycle(texts, number)) }
}

// writers make a new call each time.
func (v *vault) writers(next func() (vaultCall, error)) newCaller {
	return func(int) (caller, error) {
		return v.open(func() ([]byte, error) {
			call, err := next()
			return v.text(call), err
		})
	}
}

func (v *vault) open(next requests) (caller, error) {
	x, err := dial(v.addresses[0], v.tls)
	return &leanCaller{x, next}, err
}

// text returns a request with the callers' token.
func (v *vault) text(call vaultCall) []byte {
	method, body := call.encode()
	return fmt.Appendf(nil, "%s /v1/%s HTTP/1.1\r\nHost: %s\r\nX-Vault-Token: %s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", method, call.Path, v.addresses[0], v.token, len(body), body)
}

func kvWrite(secret, size int) vaultCall {
	return vaultCall{fmt.Sprint("secret/data/payments-app/", secret), object{"data": object{"value": random(size)[:size]}}}
}

// kvReads creates secrets, and returns the calls that read them.
func (v *vault) kvReads(ctx context.Context, size int) (calls []vaultCall, err error) {
	for secret := range prepared {
		write := kvWrite(secret, size)
		if _, err := v.administer(ctx, write); err != nil {
			return nil, err
		}
		calls = append(calls, vaultCall{Path: write.Path})
	}
	return calls, v.checkResponse(ctx, calls[0], "data")
}

// transitCalls creates keys, and returns a call for each.
func (v *vault) transitCalls(ctx context.Context, w work) (calls []vaultCall, err error) {
	op := transitOperations[w.op]
	for i := range keysInUse {
		key := fmt.Sprint("key-", i)
		if _, err := v.administer(ctx, vaultCall{"transit/keys/" + key, op.key}); err != nil {
			return nil, err
		}
		input, err := v.transitInput(ctx, key, w)
		if err != nil {
			return nil, err
		}
		body := object{op.input: input}
		maps.Copy(body, op.options)
		calls = append(calls, vaultCall{"transit/" + op.endpoint + "/" + key, body})
	}
	return calls, v.checkResponse(ctx, calls[0], op.output)
}

func (v *vault) transitInput(ctx context.Context, key string, w work) (any, error) {
	switch w.op {
	case "GenerateDataKey":
		return 8 * w.size, nil
	case "Decrypt":
		encrypted, err := v.administer(ctx, vaultCall{"transit/encrypt/" + key, object{"plaintext": random(w.size)}})
		return encrypted.Data["ciphertext"], err
	}
	return random(w.size), nil
}

// checkResponse makes sure that a call does what it is meant to. Vault only warns of a parameter that
// it ignores.
func (v *vault) checkResponse(ctx context.Context, call vaultCall, field string) error {
	response, err := v.administer(ctx, call)
	switch {
	case err != nil:
		return err
	case len(response.Warnings) > 0:
		return fmt.Errorf("%s: %q", call.Path, response.Warnings)
	case response.Data[field] == nil:
		return fmt.Errorf("%s: the response has no %s", call.Path, field)
	}
	return nil
}
