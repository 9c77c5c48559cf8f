//go:build upgrade

package integration_test

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// A valueLedger records the secrets, parameters, KMIP objects and retirements that are written during an upgrade.
type valueLedger struct {
	f       *deployment
	from    predecessor
	region  string
	kmip    *kmipClient
	names   []string
	retired [][]byte // ciphertexts of retired key materials
}

func (f *deployment) newValueLedger(p predecessor) *valueLedger {
	l := &valueLedger{f: f, from: p, region: f.region}
	l.kmip = f.members[0].newKMIPClient()
	l.extend(f.members[0])
	f.region = newRegion() // the traffic needs its own Region
	return l
}

// extend writes a value of each kind, and checks all.
func (l *valueLedger) extend(m *member) {
	name, c := fmt.Sprint("value-", len(l.names)), l.client(m)
	c.createSecret(name, "replaced", "")
	c.putSecret(name, "secret "+name)
	c.putParameter(name, "parameter "+name, "Advanced")
	l.kmip.create(name)
	l.names = append(l.names, name)
	if l.from.retiresMaterial() {
		l.retire(m)
	}
	l.check()
}

// retire encrypts with a new key, rotates the key and retires its first material.
func (l *valueLedger) retire(m *member) {
	t, client := l.f.t, l.kms(m)
	created, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{})
	must(t, "CreateKey", created, err)
	key := created.KeyMetadata
	encrypted, err := client.Encrypt(t.Context(), &kms.EncryptInput{KeyId: key.Arn, Plaintext: []byte("retired")})
	must(t, "Encrypt", encrypted, err)
	_, err = client.RotateKeyOnDemand(t.Context(), &kms.RotateKeyOnDemandInput{KeyId: key.Arn})
	must(t, "RotateKeyOnDemand", 0, err)
	poll(t, pollInterval, "the rotation", func() bool {
		now, err := client.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: key.Arn})
		return err == nil && *now.KeyMetadata.CurrentKeyMaterialId != *key.CurrentKeyMaterialId
	})
	l.client(m).must("kmsd", "POST /v1/key-materials/retire", fields{"keyId": *key.Arn, "keyMaterialIds": []string{*key.CurrentKeyMaterialId}})
	l.retired = append(l.retired, encrypted.CiphertextBlob)
}

func (l *valueLedger) kms(m *member) *kms.Client {
	return l.f.kms(m, func(o *kms.Options) { o.Region = l.region })
}

func (l *valueLedger) client(m *member) valueClient { return m.valuesIn(l.region) }

func (l *valueLedger) check() {
	for _, m := range l.f.members {
		c := l.client(m)
		for _, name := range l.names {
			c.wantSecret(name, "secret "+name)
			c.wantParameter(name, "parameter "+name)
			if l.from.storesAuthors() {
				c.wantRootAsAuthor(name)
			}
		}
		for _, blob := range l.retired {
			_, answer := c.ask("kms", "Decrypt", fields{"CiphertextBlob": blob})
			wantText(l.f.t, answer, "KMSInvalidStateException", "is retired")
		}
	}
	for id, want := range l.kmip.Objects {
		if !bytes.Equal(l.kmip.Read(l.f.t, l.kmip.dial(), id), want) {
			l.f.t.Errorf("the KMIP object %s has changed", id)
		}
	}
}

// wantRootAsAuthor checks that every version of a secret has the root user as its author.
func (c valueClient) wantRootAsAuthor(secret string) {
	c.m.f.t.Helper()
	versions := c.versionsOf(secret)
	if strings.Count(versions, `"KmsdAuthor":"root user"`) != strings.Count(versions, `"VersionId"`) {
		c.m.f.t.Errorf("%s lists a version without the root user as its author: %s", c.m.name, versions)
	}
}

// storesValues writes a secret and a parameter through one node, and reads them through all.
func (f *deployment) storesValues() {
	c := f.members[0].values()
	c.createSecret("db", "secret", "")
	c.putParameter("db", "parameter", "Standard")
	for _, m := range f.members {
		m.values().wantSecret("db", "secret")
		m.values().wantParameter("db", "parameter")
	}
}
