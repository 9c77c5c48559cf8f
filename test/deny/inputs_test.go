package deny_test

import (
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/kmsd/kmsd/crypto/chunkseal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/service/adminapi/valuerestore"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/samlidp"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// expand replaces the variables in a text. An input is made when it is first used.
func (w *world) expand(text string) string {
	return os.Expand(text, func(name string) string {
		if _, ok := w.vars[name]; !ok {
			w.vars[name] = inputs[name](w)
		}
		return w.vars[name]
	})
}

// members returns a value's JSON without the outer braces.
func members(v any) string {
	text := encode(v)
	return text[1 : len(text)-1]
}

// inputs are the variables that no response supplies.
var inputs = map[string]func(*world) string{
	"issuer": func(w *world) string {
		w.issuer = fakeissuer.New(w.t)
		return w.issuer.Name
	},
	"thumbprint": func(w *world) string { return w.issuer.Thumbprint },
	"jwt": func(w *world) string {
		return w.issuer.Sign(w.t, obj{"iss": w.issuer.URL, "aud": "app", "sub": "someone", "iat": w.Now().Unix(), "exp": w.Now().Unix() + 600})
	},
	"metadata": func(*world) string { return url.QueryEscape(samlidp.Metadata(samlidp.One())) },
	"assertion": func(w *world) string {
		return url.QueryEscape(samlidp.One().Respond(samlidp.Assertion(w.Now(), "Role", w.vars["app"]+","+w.vars["provider"], "RoleSessionName", "alice")))
	},
	"wrapped": func(w *world) string {
		public := must(x509.ParsePKIXPublicKey(must(base64.StdEncoding.DecodeString(w.vars["public"]))))
		return base64.StdEncoding.EncodeToString(must(rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), make([]byte, 32), nil)))
	},
	"proxy": func(w *world) string {
		w.Apply(w.t, fakeproxy.SetRoutes(fakeproxy.Start(w.t).Route()))
		return members(obj{
			"XksProxyUriEndpoint": "https://" + fakeproxy.Name, "XksProxyUriPath": "/kms/xks/v1",
			"XksProxyAuthenticationCredential": obj{"AccessKeyId": fakeproxy.KeyID, "RawSecretAccessKey": fakeproxy.Secret},
		})
	},
	"csr": func(w *world) string {
		key := fakeissuer.NewECKey(w.t, elliptic.P256())
		w.fingerprint = sha256.Sum256(must(x509.MarshalPKIXPublicKey(key.Public())))
		subject := pkix.Name{Organization: []string{testkit.Account}, CommonName: "db"}
		der := must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: subject}, key))
		return encode(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})))
	},
	"denial": func(w *world) string {
		nobody, _ := w.NewUser(w.t, testkit.Account, "nobody")
		return w.Record(w.t, w.Call(w.t, nobody, "DescribeKey", obj{"KeyId": w.vars["key"]}))["eventID"].(string)
	},
	"agreedKey": func(w *world) string {
		w.Admin(w.t, testkit.Root, "AgreeToResetKeyPolicy", encode(obj{"keyArn": w.vars["key"]}))
		return w.vars["key"]
	},
	"lostKey": func(w *world) string {
		id, date := w.NewKey(w.t), w.Now().AddDate(0, 0, 7).UnixMilli()
		kept, _ := w.Machine.View().BackupKey(testkit.Region, id)
		w.Apply(w.t, fsm.ScheduleKeyDeletion{Account: testkit.Account, Region: testkit.Region, KeyID: id, Window: 7, DeletionDate: date})
		w.Advance(9 * 24 * time.Hour)
		w.Apply(w.t, fsm.DeleteKey{Account: testkit.Account, Region: testkit.Region, KeyID: id, DeletionDate: date})
		return `"withoutOwner":true,` + members(must(adminapi.SealKey(w.Keyring, kept)))
	},
	"lostValue": func(w *world) string {
		w.Raw(w.t, testkit.Root, "secretsmanager", "CreateSecret", `{"Name":"lost","SecretString":"x"}`)
		view := w.Machine.View()
		secret, _ := view.Secret(testkit.Account, testkit.Region, "lost")
		w.Apply(w.t, fsm.DestroySecret{Secret: secret.Ref()})
		return `"withoutOwner":true,` + members(must(valuerestore.Seal(w.Keyring, &view.KeptSecret(secret)[0])))
	},
	"backup": func(w *world) string {
		records := fsm.EncodeRecords(slices.Collect(w.Machine.Snapshot().Parts())[0])
		return base64.StdEncoding.EncodeToString(must(chunkseal.Seal(w.Keyring, adminapi.PartPurpose, adminapi.PartID(testkit.OtherMemberID, 0), records)))
	},
}
