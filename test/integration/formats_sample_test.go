package integration_test

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestPublishedSampleDecrypts needs only Go. Never regenerate the sample: other people test their readers with it.
func TestPublishedSampleDecrypts(t *testing.T) {
	t.Parallel()
	identities, err := age.ParseIdentities(bytes.NewReader(sampleFile(t, "sample-identity.txt")))
	if err != nil {
		t.Fatal(err)
	}
	file, err := backup.Read(bytes.NewReader(sampleFile(t, "sample.backup")))
	if err != nil {
		t.Fatal(err)
	}
	machine, keyring, err := file.Open(identities...)
	if err != nil {
		t.Fatal(err)
	}
	const key = "2e6c1b4c-878a-4da7-b301-00fc66a54c61"
	context := map[string]string{"order": "1042", "purpose": "sample"}
	ciphertext := sampleFile(t, "sample.ciphertext")
	got, err := kmsapi.DecryptOffline(keyring, machine.View(), "arn:aws:kms:us-east-1:123456789012:key/"+key, context, ciphertext)
	if err != nil || string(got) != "hello\n" {
		t.Errorf("got %q, %v", got, err)
	}
	vector := manual.Section(t, "docs/reference/formats.md", "Test vector")
	for _, value := range []string{key, hex.EncodeToString(keyring.Root().Bytes())} {
		if !strings.Contains(vector, value) {
			t.Errorf("the manual's test vector lacks %s", value)
		}
	}
}

func TestPublishedSharesOpenSample(t *testing.T) {
	t.Parallel()
	dir := manual.Path(t, readerDir)
	got := runCommand(t, nil, "backup", "verify", dir+"/sample.backup", "--recovery-identity", dir+"/sample-shares.txt")
	if got.code != 0 {
		t.Errorf("got %+v", got)
	}
}
