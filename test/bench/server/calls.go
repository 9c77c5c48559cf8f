package main

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

type object = map[string]any

// An operation describes how to make a KMS call.
type operation struct {
	name        string // the API's name, if it differs
	usage, spec string // of the key; an empty usage means no key
	body        func(c *client, key string, size int) (object, error)
}

// maxDataKey is the size of the longest data key, in bytes.
const maxDataKey = 1024

// table lists the operations that can be measured.
var table = map[string]operation{
	"Encrypt": {usage: "ENCRYPT_DECRYPT", spec: "SYMMETRIC_DEFAULT", body: func(_ *client, key string, size int) (object, error) {
		return object{"KeyId": key, "Plaintext": random(size)}, nil
	}},
	"Decrypt": {usage: "ENCRYPT_DECRYPT", spec: "SYMMETRIC_DEFAULT", body: func(c *client, key string, size int) (object, error) {
		blob, err := c.encrypted(key, size)
		return object{"KeyId": key, "CiphertextBlob": blob}, err
	}},
	"ReEncrypt": {usage: "ENCRYPT_DECRYPT", spec: "SYMMETRIC_DEFAULT", body: func(c *client, key string, size int) (object, error) {
		blob, err := c.encrypted(key, size)
		return object{"DestinationKeyId": key, "CiphertextBlob": blob}, err
	}},
	"GenerateDataKey": {usage: "ENCRYPT_DECRYPT", spec: "SYMMETRIC_DEFAULT", body: func(_ *client, key string, size int) (object, error) {
		return object{"KeyId": key, "NumberOfBytes": min(size, maxDataKey)}, nil
	}},
	"GenerateMac": {usage: "GENERATE_VERIFY_MAC", spec: "HMAC_256", body: func(_ *client, key string, size int) (object, error) {
		return object{"KeyId": key, "Message": random(size), "MacAlgorithm": "HMAC_SHA_256"}, nil
	}},
	"DescribeKey": {usage: "ENCRYPT_DECRYPT", spec: "SYMMETRIC_DEFAULT", body: func(_ *client, key string, _ int) (object, error) {
		return object{"KeyId": key}, nil
	}},
	"GetSecretValue": {usage: "ENCRYPT_DECRYPT", spec: "SYMMETRIC_DEFAULT", body: storedSecret},
	"PutSecretValue": {usage: "ENCRYPT_DECRYPT", spec: "SYMMETRIC_DEFAULT"}, // see secretWriters
	"GetParameter":   {usage: "ENCRYPT_DECRYPT", spec: "SYMMETRIC_DEFAULT", body: storedParameter},
	"CreateKey":      {body: func(*client, string, int) (object, error) { return object{"Description": "made by a benchmark"}, nil }},
	"SignECDSA":      signing("Sign", "ECC_NIST_P256", "ECDSA_SHA_256"),
	"VerifyECDSA":    signing("Verify", "ECC_NIST_P256", "ECDSA_SHA_256"),
	"SignEd25519":    signing("Sign", "ECC_NIST_EDWARDS25519", "ED25519_SHA_512"),
	"SignRSA":        signing("Sign", "RSA_2048", "RSASSA_PSS_SHA_256"),
	"VerifyRSA":      signing("Verify", "RSA_2048", "RSASSA_PSS_SHA_256"),
}

func operations() []string { return append(slices.Sorted(maps.Keys(table)), mixedOp) }

func signing(name, spec, algorithm string) operation {
	return operation{name, "SIGN_VERIFY", spec, func(c *client, key string, _ int) (object, error) {
		in := object{"KeyId": key, "SigningAlgorithm": algorithm, "Message": random(32), "MessageType": "DIGEST"}
		if algorithm == "ED25519_SHA_512" {
			in["MessageType"] = "RAW"
		}
		if name == "Sign" {
			return in, nil
		}
		var made struct{ Signature string }
		err := c.ask("Sign", in, &made)
		in["Signature"] = made.Signature
		return in, err
	}}
}

func random(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never returns an error
	return base64.StdEncoding.EncodeToString(b)
}

// A client sends AWS KMS requests to one address.
type client struct {
	signer
	address string
	tls     *tls.Config
	kind    string // how a workload calls: one of clientKinds
}

// text returns a signed request. As in the SDKs, each request has its own invocation ID, because a
// write with a known ID would be treated as a retry.
func (c *client) text(name string, body []byte) []byte {
	id := make([]byte, 16)
	_, _ = rand.Read(id)
	api := apiOf(name)
	return c.request(c.address, api.service, map[string]string{
		"amz-sdk-invocation-id": hex.EncodeToString(id), "amz-sdk-request": "attempt=1; max=3",
		"content-type": "application/x-amz-json-1.1", "x-amz-target": api.target + "." + name,
	}, body, time.Now())
}

// ask makes one call over a new connection.
func (c *client) ask(name string, in object, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	answer, err := c.post(c.text(name, body))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return json.Unmarshal(answer, out)
}

func (c *client) post(request []byte) ([]byte, error) {
	x, err := dial(c.address, c.tls)
	if err != nil {
		return nil, err
	}
	defer x.close()
	return x.ask(request)
}

func (c *client) encrypted(key string, size int) (string, error) {
	var made struct{ CiphertextBlob string }
	err := c.ask("Encrypt", object{"KeyId": key, "Plaintext": random(size)}, &made)
	return made.CiphertextBlob, err
}

const (
	// keysInUse is the number of keys that a workload cycles through.
	keysInUse = 10
	// prepared is the number of requests that are signed in advance for each address.
	prepared = 256
)

// prepare creates the keys and signs the requests, which the callers share. Signatures are valid
// for five minutes.
func prepare(clients []*client, w work) (newCaller, error) {
	if w.op == invalidOp {
		return invalidCallers(clients), nil
	}
	op, ok := table[w.op]
	if !ok {
		return nil, errors.New("there is no such operation")
	}
	if op.name == "" {
		op.name = w.op
	}
	keys := make([]string, keysInUse)
	for i := range keys {
		if op.usage == "" {
			break
		}
		var made struct{ KeyMetadata struct{ KeyId string } }
		if err := clients[0].ask("CreateKey", object{"KeyUsage": op.usage, "KeySpec": op.spec}, &made); err != nil {
			return nil, err
		}
		keys[i] = made.KeyMetadata.KeyId
	}
	if op.name == "PutSecretValue" {
		return secretWriters(clients, keys, w.size)
	}
	bodies := make([][]byte, prepared)
	for i := range bodies {
		in, err := op.body(clients[0], keys[i%len(keys)], w.size)
		if err != nil {
			return nil, err
		}
		if bodies[i], err = json.Marshal(in); err != nil {
			return nil, err
		}
	}
	switch clients[0].kind {
	case sdkClient:
		return sdkCallers(clients, op.name, bodies)
	case reconnectingClient:
		return reconnectingCallers(clients, op.name, bodies), nil
	}
	return leanCallers(clients, func(c *client, number int) requests {
		if op.name == "CreateKey" { // each write needs its own invocation ID
			return func() ([]byte, error) { return c.text(op.name, bodies[0]), nil }
		}
		var signed [][]byte
		for _, body := range bodies {
			signed = append(signed, c.text(op.name, body))
		}
		return cycle(signed, number)
	}), nil
}

// leanCallers spreads connections over the clients' addresses.
func leanCallers(clients []*client, source func(c *client, number int) requests) newCaller {
	return func(number int) (caller, error) {
		c := clients[number%len(clients)]
		x, err := dial(c.address, c.tls)
		return &leanCaller{x, source(c, number)}, err
	}
}
