package kmsapi_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// captureRequests returns the bodies of the next requests to the proxy.
func (c *custom) captureRequests() <-chan obj {
	heard := make(chan obj, 100)
	c.proxy.Set(func(w http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		var body obj
		_ = json.Unmarshal(text, &body)
		heard <- body
		r.Body = io.NopCloser(bytes.NewReader(text))
		fakeproxy.Manager(w, r)
	})
	return heard
}

func TestDoubleEncryption(t *testing.T) {
	t.Parallel()
	c := newCustom(t, testkit.Start(t))
	key, second := c.newKey(t, "a"), c.newKey(t, "b")
	m := c.Must(t, "DescribeKey", obj{"KeyId": key})["KeyMetadata"].(obj)
	wantJSON(t, []any{m["Origin"], m["CustomKeyStoreId"], m["XksKeyConfiguration"], m["CurrentKeyMaterialId"]}, `["EXTERNAL_KEY_STORE","`+c.id+`",{"Id":"a"},null]`)

	heard, context := c.captureRequests(), obj{"k": strings.Repeat("v", 8191)}
	a := c.Call(t, testkit.Root, "Encrypt", obj{"KeyId": key, "Plaintext": bytesOf(4096), "EncryptionContext": context})
	wantOutcome(t, a, success)
	sent, blob := <-heard, a.Body["CiphertextBlob"]
	wantJSON(t, sent["requestMetadata"], `{"awsPrincipalArn":"arn:aws:iam::111122223333:root","kmsKeyArn":"`+testkit.ARN(key)+`","kmsOperation":"Encrypt","kmsRequestId":"`+a.RequestID+`"}`)
	inner := unb64(t, sent["plaintext"])
	if len(inner) > 4300 || len(unb64(t, sent["additionalAuthenticatedData"])) > 8192 || bytes.Contains(inner, make([]byte, 16)) || bytes.Contains(unb64(t, blob), inner[:16]) {
		t.Error("the proxy gets more than it must take, or one of the two encryptions is missing")
	}
	bare := slices.Concat([]byte{1, 1}, unb64(t, blob)[2:83], inner) // as it was before the proxy had it
	c.refuses(t, "Decrypt", obj{"CiphertextBlob": b64(bare), "EncryptionContext": context}, "InvalidCiphertext")
	c.refuses(t, "Decrypt", obj{"CiphertextBlob": blob}, "KMSInvalidState")
	c.refuses(t, "Decrypt", obj{"CiphertextBlob": blob, "KeyId": second}, "IncorrectKey")
	for _, to := range []string{second, c.NewKey(t), key} {
		blob = c.Must(t, "ReEncrypt", obj{"CiphertextBlob": blob, "SourceEncryptionContext": context, "DestinationKeyId": to})["CiphertextBlob"]
		context = nil
		wantJSON(t, c.Must(t, "Decrypt", obj{"CiphertextBlob": blob})["Plaintext"], `"`+bytesOf(4096)+`"`)
	}
	for _, op := range []string{"GenerateDataKey", "GenerateDataKeyWithoutPlaintext"} {
		made := c.Must(t, op, obj{"KeyId": key, "NumberOfBytes": 1})
		if got := c.Must(t, "Decrypt", obj{"CiphertextBlob": made["CiphertextBlob"]})["Plaintext"]; len(unb64(t, got)) != 1 || op == "GenerateDataKey" && got != made["Plaintext"] {
			t.Errorf("%s: got %v", op, got)
		}
	}

	c.proxy.Set(fakeproxy.Manager)
	good := unb64(t, c.NewBlob(t, key))
	for i := range good {
		changed := slices.Clone(good)
		changed[i] ^= 'X' ^ 1 // which turns the one algorithm into the other
		for _, bad := range [][]byte{changed, good[:i]} {
			if _, refusal := c.Do(t, testkit.Root, "Decrypt", obj{"CiphertextBlob": b64(bad)}); refusal == nil || refusal.Code == internal.code {
				t.Errorf("changed or cut at %d: got %v", i, refusal)
			}
		}
	}
}

func TestCustomStoreKeyRefusals(t *testing.T) {
	t.Parallel()
	c := newCustom(t, testkit.Start(t))
	key := c.newKey(t, "a")
	for op := range strings.FieldsSeq(`EnableKeyRotation DisableKeyRotation GetKeyRotationStatus RotateKeyOnDemand ListKeyRotations GenerateDataKeyPair
		GenerateDataKeyPairWithoutPlaintext GetParametersForImport DeleteImportedKeyMaterial ReplicateKey GetPublicKey`) {
		c.refuses(t, op, with(parse(t, toWrap), obj{"KeyId": key, "KeyPairSpec": "ECC_NIST_P256", "ReplicaRegion": "eu-west-1"}), "UnsupportedOperation")
	}
	c.refuses(t, "GenerateRandom", with(c.ref, obj{"NumberOfBytes": 1}), "UnsupportedOperation")
	c.refuses(t, "CreateKey", c.keyBody("a"), "XksKeyAlreadyInUse")
	c.refuses(t, "CreateKey", with(c.keyBody("b"), obj{"MultiRegion": true}), "UnsupportedOperation")
	c.refuses(t, "CreateKey", with(c.keyBody("b"), obj{"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"}), "UnsupportedOperation")
	c.refuses(t, "CreateKey", with(c.ref, obj{"Origin": "AWS_CLOUDHSM"}), "Validation")
	wantOutcome(t, c.Admin(t, testkit.Root, "CreateKeyStore", `{"name":"a","keys":["`+testkit.ARN(key)+`"]}`),
		outcome{"UnsupportedOperationException", testkit.ARN(key) + " is in a custom key store."})
	for _, row := range [][3]string{
		{"AES_256", "AES_128", "The key spec of the external key must be AES_256. The key spec of specified external key is AES_128."},
		{"ENABLED", "DISABLED", "The status of the external key must be ENABLED. The status of specified external key is DISABLED."},
		{`,"DECRYPT"`, "", "The key usage of the external key must include ENCRYPT and DECRYPT. The key use of specified external key is ENCRYPT."},
	} {
		c.proxy.Answer(200, fill(`{"keySpec":"AES_256","keyUsage":["ENCRYPT","DECRYPT"],"keyStatus":"ENABLED"}`, row[0], row[1]))
		wantOutcome(t, c.Call(t, testkit.Root, "CreateKey", c.keyBody("b")), outcome{"XksKeyInvalidConfigurationException", row[2]})
	}
}

// The rows are from "External Key Store Proxy API", Error codes, and "Troubleshooting external key
// stores". What these do not name is empty.
func TestProxyErrors(t *testing.T) {
	t.Parallel()
	const state = "CustomKeyStoreInvalidState"
	c := newCustom(t, testkit.Start(t))
	blob, idle := obj{"CiphertextBlob": c.NewBlob(t, c.newKey(t, "a"))}, *c
	idle.ref = c.Must(t, "CreateCustomKeyStore", storeNamed(t, "idle"))
	newPath := with(idle.ref, obj{"XksProxyUriPath": "/kms/xks/v1"})
	for _, row := range []struct {
		status                                int
		name, store, connection, newKey, text string
	}{
		{400, "Validation", "XksProxyInvalidResponse", "XKS_PROXY_INVALID_RESPONSE", state, "cannot interpret the response"},
		{400, "InvalidState", "", "", "XksKeyInvalidConfiguration", "the external key is not enabled"},
		{400, "InvalidCiphertext", "", "", state, "additional authenticated data is corrupted"},
		{400, "InvalidKeyUsage", "", "", "XksKeyInvalidConfiguration", "the external key does not support"},
		{401, "AuthenticationFailed", "XksProxyIncorrectAuthenticationCredential", "INVALID_CREDENTIALS", state, "could not authenticate AWS KMS"},
		{403, "AccessDenied", "", "XKS_PROXY_ACCESS_DENIED", state, "denied access to the operation"},
		{404, "KeyNotFound", "", "", "XksKeyNotFound", "could not find the external key"},
		{404, "InvalidUriPath", "XksProxyInvalidConfiguration", "XKS_PROXY_INVALID_CONFIGURATION", state, "an invalid URI path"},
		{429, "Throttling", "XksProxyUriUnreachable", "", state, "a very high request rate"},
		{500, "Internal", "XksProxyInvalidResponse", "", state, "cannot communicate with the external key manager"},
		{501, "UnsupportedOperation", "", "", state, "does not support the requested cryptographic operation"},
		{503, "DependencyTimeout", "XksProxyUriUnreachable", "XKS_PROXY_TIMED_OUT", state, "in the time allotted"},
		{200, "", "XksProxyInvalidResponse", "XKS_PROXY_INVALID_RESPONSE", state, "cannot interpret the response"},
	} {
		c.proxy.Answer(row.status, `{"errorName":"`+row.name+`Exception"}`)
		if _, got := c.Do(t, testkit.Root, "Decrypt", blob); got == nil || got.Code != "KMSInvalidStateException" || !strings.Contains(got.Message, row.text) {
			t.Errorf("%s: got %v", row.name, got)
		}
		c.refuses(t, "CreateKey", c.keyBody("b"), row.newKey)
		if row.store != "" {
			c.refuses(t, "CreateCustomKeyStore", storeNamed(t, "new"), row.store)
			c.refuses(t, "UpdateCustomKeyStore", newPath, row.store)
		}
		c.Must(t, "ConnectCustomKeyStore", idle.ref)
		if got := idle.described(t); got["ConnectionState"] != "FAILED" || row.connection != "" && got["ConnectionErrorCode"] != row.connection {
			t.Errorf("%s: got %v", row.name, got)
		}
		for verb := range strings.FieldsSeq("Connect Update Delete") {
			c.refuses(t, verb+"CustomKeyStore", newPath, state)
		}
		c.Must(t, "DisconnectCustomKeyStore", idle.ref)
		wantJSON(t, idle.described(t)["ConnectionErrorCode"], "null")
	}
	c.proxy.Answer(200, `{"xksProxyFleetSize":1,"ekmFleetDetails":[{"healthStatus":"UNAVAILABLE"}]}`)
	c.refuses(t, "UpdateCustomKeyStore", newPath, "XksProxyUriUnreachable")
	c.Must(t, "ConnectCustomKeyStore", idle.ref)
	wantJSON(t, idle.described(t)["ConnectionErrorCode"], `"XKS_PROXY_NOT_REACHABLE"`)

	var watched []any
	for p, err := range kmsapi.ConnectedProxies(c.Keyring, c.Machine.Snapshot) {
		watched = append(watched, p.Store, err)
	}
	wantJSON(t, watched, `["`+c.id+`",null]`)
}

// Calls that wait for a proxy hold no pool slot. A write is evaluated again if its store has
// changed in the meantime.
func TestSlowProxyHoldsNothing(t *testing.T) {
	t.Parallel()
	c := newCustom(t, testkit.Start(t))
	other := newCustom(t, c.Solo) // whose proxy has the route now
	key, arrived, answer := c.newKey(t, "a"), make(chan bool), make(chan bool)
	other.proxy.Set(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/s0/") {
			arrived <- true
			<-answer
		}
		fakeproxy.Manager(w, r)
	})
	var calls sync.WaitGroup
	defer calls.Wait()
	defer close(answer)
	calls.Go(func() {
		wantOutcome(t, c.Call(t, testkit.Root, "Encrypt", obj{"KeyId": key, "Plaintext": "AA=="}), success)
	})
	calls.Go(func() { c.refuses(t, "CreateKey", c.keyBody("b"), "CustomKeyStoreInvalidState") })
	<-arrived
	<-arrived
	families, err := c.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "kmsd_admission_running" && m.Gauge.GetValue() != 0 {
				t.Errorf("a slot is held: %v", m)
			}
		}
	}
	c.NewBlob(t, c.NewKey(t))
	c.NewBlob(t, other.newKey(t, "a"))
	c.Must(t, "DisconnectCustomKeyStore", c.ref)
}
