package clients_test

import (
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/chunkseal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/samlidp"
	"github.com/kmsd/kmsd/wire/admin"
)

// expand replaces the variables in a text. An input is made when it is first used.
func (x *theft) expand(text string) string {
	return os.Expand(text, func(name string) string {
		if _, ok := x.vars[name]; !ok {
			x.vars[name] = x.input(name)
		}
		return x.vars[name]
	})
}

// input returns a variable that no response supplies.
func (x *theft) input(name string) string {
	if client, ok := strings.CutPrefix(name, "csr_"); ok {
		return x.signingRequest(client)
	}
	input, ok := theftInputs[name]
	if !ok {
		x.t.Fatalf("there is no variable %s", name)
	}
	return input(x)
}

var theftInputs = map[string]func(*theft) string{
	"account":    func(*theft) string { return account },
	"month":      func(*theft) string { return time.Now().UTC().Format("2006-01") },
	"seal":       func(x *theft) string { return x.site.hosts["kms4"].seal + "/seal.key" },
	"recipient":  func(x *theft) string { return x.identity.Recipient().String() },
	"issuerPath": func(*theft) string { return admin.IssuersPath + account },
	"issuer":     func(x *theft) string { return x.issuer.Name },
	"thumbprint": func(x *theft) string { return x.issuer.Thumbprint },
	"metadata":   func(*theft) string { return url.QueryEscape(samlidp.Metadata(samlidp.One())) },
	"jwt": func(x *theft) string {
		now := time.Now().Unix()
		return x.issuer.Sign(x.t, object{"iss": x.issuer.URL, "aud": "app", "sub": "thief", "iat": now, "exp": now + 3600})
	},
	"all": func(*theft) string { return policyAllowing(object{"Action": "*", "Resource": "*"}) },
	"trust": func(*theft) string {
		return policyAllowing(object{"Action": "sts:*", "Principal": object{"AWS": account, "Service": "kmip.amazonaws.com"}})
	},
	"federatedTrust": func(x *theft) string {
		return policyAllowing(object{"Action": "sts:AssumeRoleWithWebIdentity", "Principal": object{"Federated": x.vars["provider"]}})
	},
	"keyPolicy":    func(*theft) string { return asJSON(defaultPolicy) },
	"secretPolicy": func(*theft) string { return sharing("secretsmanager:DescribeSecret", "*") },
	"parameterPolicy": func(*theft) string {
		return sharing("ssm:GetParameter", "arn:aws:ssm:us-east-1:"+account+":parameter/p")
	},
	"wrapped": func(x *theft) string {
		public := valueOf(x509.ParsePKIXPublicKey(valueOf(base64.StdEncoding.DecodeString(x.vars["public"]))))
		return base64.StdEncoding.EncodeToString(valueOf(rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), make([]byte, 32), nil)))
	},
	"route": func(x *theft) string {
		route := fakeproxy.Start(x.t).Route()
		return asJSON(admin.Route{Name: route.Name, Addresses: route.Addresses, Roots: route.Roots})
	},
	"proxy": func(*theft) string {
		return withoutBraces(object{
			"XksProxyUriEndpoint": "https://" + fakeproxy.Name, "XksProxyUriPath": "/kms/xks/v1",
			"XksProxyAuthenticationCredential": object{"AccessKeyId": fakeproxy.KeyID, "RawSecretAccessKey": fakeproxy.Secret},
		})
	},
	"part": func(x *theft) string {
		records := fsm.EncodeRecords([]fsm.StagedRecord{{}})
		return base64.StdEncoding.EncodeToString(valueOf(chunkseal.Seal(x.ownKeyring(), adminapi.PartPurpose, adminapi.PartID(x.vars["kms3"], 0), records)))
	},
	"ownKey": func(x *theft) string {
		return withoutBraces(valueOf(adminapi.SealKey(x.ownKeyring(), &fsm.BackupKey{Key: fsm.Key{
			Account: account, Region: "us-east-1", ID: x.vars["kms3"], Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt,
			Origin: awstypes.OriginExternal, Manager: awstypes.ManagerCustomer, State: awstypes.PendingImport,
		}})))
	},
}

// ownKeyring returns a keyring that has only its ID in common with the cluster's.
func (x *theft) ownKeyring() *crypto.Keyring {
	keyring := crypto.NewKeyring(x.vars["cluster"], crypto.NewRoot())
	if err := keyring.Load(map[uint32][]byte{1: valueOf(keyring.NewTerm(1))}); err != nil {
		x.t.Fatal(err)
	}
	return keyring
}

// signingRequest creates a KMIP client's key pair.
func (x *theft) signingRequest(client string) string {
	x.clientKeys[client] = fakeissuer.NewECKey(x.t, elliptic.P256())
	request := &x509.CertificateRequest{Subject: pkix.Name{Organization: []string{account}, CommonName: client}}
	der := valueOf(x509.CreateCertificateRequest(rand.Reader, request, x.clientKeys[client]))
	return asJSON(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})))
}

func policyAllowing(statement object) string {
	statement["Effect"] = "Allow"
	return asJSON(object{"Version": "2012-10-17", "Statement": []object{statement}})
}

// sharing returns a resource policy for another account, as a JSON string.
func sharing(action, resource string) string {
	return asJSON(policyAllowing(object{"Principal": object{"AWS": "222233334444"}, "Action": action, "Resource": resource}))
}

func asJSON(v any) string { return string(valueOf(json.Marshal(v))) }

func withoutBraces(v any) string {
	text := asJSON(v)
	return text[1 : len(text)-1]
}
