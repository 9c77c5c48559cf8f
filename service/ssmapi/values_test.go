package ssmapi_test

import (
	"bytes"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

var tiers = []string{"Standard", "Advanced"}

func (c client) ciphertext(name string) []byte {
	c.t.Helper()
	return fromBase64(c.t, c.must("GetParameter", obj{"Name": name})["Parameter"].(obj)["Value"])
}

func fromBase64(t testing.TB, value any) []byte {
	t.Helper()
	decoded, err := base64.StdEncoding.DecodeString(value.(string))
	if err != nil {
		t.Fatal(err)
	}
	return decoded
}

func (c client) kmsDecrypt(blob []byte, name string) []byte {
	c.t.Helper()
	in := obj{"CiphertextBlob": blob, "EncryptionContext": obj{"PARAMETER_ARN": arnPrefix + name}}
	return fromBase64(c.t, c.Must(c.t, "Decrypt", in)["Plaintext"])
}

// Without decryption, a standard value is a KMS ciphertext and an advanced one an Encryption SDK message.
func TestCiphertextFormats(t *testing.T) {
	t.Parallel()
	c := start(t)
	key, standard, advanced := c.NewKey(t), strings.Repeat("é", 2048), strings.Repeat("é", 4096)
	c.put("/a/p", standard, "Type", "SecureString", "KeyId", key)
	c.overwrite("/a/p", advanced, "Tier", "Advanced", "KeyId", key)
	same(t, string(c.kmsDecrypt(c.ciphertext("/a/p:1"), "/a/p")), standard)

	m, err := esdk.Open(bytes.NewReader(c.ciphertext("/a/p")))
	if err != nil {
		t.Fatal(err)
	}
	same(t, list{m.Context, m.Keys[0].Provider, m.Keys[0].Info}, list{obj{"PARAMETER_ARN": arnPrefix + "/a/p"}, "aws-kms", testkit.ARN(key)})
	var plaintext strings.Builder
	if err := m.Authenticate(c.kmsDecrypt(m.Keys[0].Ciphertext, "/a/p")); err != nil || m.Decrypt(&plaintext) != nil {
		t.Fatalf("the message does not open: %v", err)
	}
	same(t, plaintext.String(), advanced)
	same(t, c.all("GetParameterHistory", decrypted("/a/p"), "Value"), list{standard, advanced})
}

// reads returns a call of each operation that decrypts the parameter /a/p.
func reads() map[string]obj {
	return map[string]obj{
		"GetParameter": decrypted("/a/p"), "GetParameterHistory": decrypted("/a/p"),
		"GetParameters":       {"Names": list{"/a/p"}, "WithDecryption": true},
		"GetParametersByPath": {"Path": "/a", "WithDecryption": true},
	}
}

func TestKeyStateAndPolicyRevokeReads(t *testing.T) {
	t.Parallel()
	for _, tier := range tiers {
		c := start(t)
		key := c.NewKey(t)
		put := newString("/a/p", "v", "Type", "SecureString", "KeyId", key, "Tier", tier, "Overwrite", true)
		c.must("PutParameter", put)
		wantRevoked := func(code, part string) {
			t.Helper()
			c.refused("PutParameter", put, code, part)
			for op, in := range reads() {
				c.refused(op, in, code, part)
				c.must(op, with(in, "WithDecryption", false))
			}
		}
		c.Must(t, "DisableKey", obj{"KeyId": key})
		wantRevoked("InvalidKeyId", testkit.ARN(key)+" is disabled.")
		c.Must(t, "EnableKey", obj{"KeyId": key})
		same(t, c.get("/a/p")["Value"], "v")
		c.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy(with(allow("kms:Put*", "*"), "Principal", obj{"AWS": rootARN}))})
		wantRevoked(denied, "is not authorized to perform: kms:")
	}
}

func TestKeysAreUsedWithTheCallersRights(t *testing.T) {
	t.Parallel()
	c := start(t)
	key := c.NewKey(t)
	for _, tier := range tiers {
		plain := c.user("plain"+tier, allow("ssm:*", "*"))
		plain.put("/default/"+tier, "v", "Type", "SecureString", "Tier", tier)
		same(t, plain.get("/default/" + tier)["Value"], "v")

		own := newString("/own/"+tier, "v", "Type", "SecureString", "Tier", tier, "KeyId", key)
		plain.refused("PutParameter", own, denied)
		action := map[string]string{"Standard": "kms:Encrypt", "Advanced": "kms:GenerateDataKey"}[tier]
		app := c.user("app"+tier, allow("ssm:*", "*"), when(allow(action, "*"), "StringEquals", "kms:ViaService", "ssm.us-east-1.amazonaws.com"),
			when(allow("kms:Decrypt", "*"), "StringEquals", "kms:EncryptionContext:PARAMETER_ARN", arnPrefix+"/own/Advanced"))
		app.must("PutParameter", own)
		plain.refused("GetParameter", decrypted("/own/"+tier), denied)
		same(t, app.call("GetParameter", decrypted("/own/"+tier)).Refusal == nil, tier == "Advanced")
	}
}

func TestUnusableKeys(t *testing.T) {
	t.Parallel()
	c := start(t)
	mac := c.Must(t, "CreateKey", obj{"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"})["KeyMetadata"].(obj)["KeyId"]
	for _, key := range []any{"alias/missing", "1234abcd-12ab-34cd-56ef-1234567890ab", "nonsense", mac} {
		for _, tier := range tiers {
			c.refused("PutParameter", newString("p", "v", "Type", "SecureString", "Tier", tier, "KeyId", key), "InvalidKeyId")
		}
	}
}

// SDKs retry a throttled call, but not InvalidKeyId.
func TestThrottledKMSCallsAreReportedAsSuch(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "v", "Type", "SecureString")
	c.Apply(t, fsm.SetConfig{Throttle: fsm.NewThrottle([]fsm.Rate{{Quota: "symmetric", Milli: 1000}})})
	c.get("p")
	c.refused("GetParameter", decrypted("p"), "ThrottlingException")
}

func BenchmarkGetParameter(b *testing.B) {
	c := start(b)
	c.put("String", "a value of typical length")
	for _, tier := range tiers {
		c.put(tier, "a value of typical length", "Type", "SecureString", "Tier", tier)
	}
	for _, name := range []string{"String", "Standard", "Advanced"} {
		body := text(decrypted(name))
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if a := c.Raw(b, testkit.Root, "ssm", "GetParameter", body); a.Raw == nil {
					b.Fatal(a.Refusal, a.Err)
				}
			}
		})
	}
}

func TestOverwriteKeepsTheKey(t *testing.T) {
	t.Parallel()
	c := start(t)
	key, reader := c.NewKey(t), c.user("reader", allow("ssm:*", "*"))
	for _, id := range []string{key, testkit.ARN(key), c.NewAlias(t, "alias/own", key)} {
		c.put("p", "v", "Type", "SecureString", "KeyId", id)
		for _, members := range []list{{}, {"Type", "SecureString"}, {"Tier", "Advanced"}, {}} {
			c.overwrite("p", "w", members...)
			same(t, c.describe("p")["KeyId"], id)
			reader.refused("GetParameter", decrypted("p"), denied)
			reader.refused("PutParameter", obj{"Name": "p", "Value": "x", "Overwrite": true}, denied)
		}
		c.overwrite("p", "x", "KeyId", "alias/aws/ssm")
		same(t, reader.get("p")["Value"], "x")
		c.overwrite("p", "x", "Type", "String")
		same(t, c.describe("p")["KeyId"], nil)
		c.must("DeleteParameter", obj{"Name": "p"})
	}
	c.put("p", "v", "Type", "SecureString", "KeyId", "alias/own")
	c.Must(t, "DeleteAlias", obj{"AliasName": "alias/own"})
	c.refused("PutParameter", obj{"Name": "p", "Value": "x", "Overwrite": true}, "InvalidKeyId")
}
