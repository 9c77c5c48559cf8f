package encryptcmd_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/test/kit/fakekms"
)

func TestRewrapKeepsOtherKeys(t *testing.T) {
	f := newFileFixture(t)
	before := f.encrypt("hello", "--key", "alias/escrow", "--key", "alias/new")
	path := f.write("file", before)
	f.fail("needs --from-key", "", "rewrap", "--key", "alias/new", "--keep-other-keys", path)
	args := []string{"rewrap", "--from-key", fakekms.ARN("app"), "--key", "alias/new", "--keep-other-keys", path}
	_, planned, _ := strings.Cut(f.run("", append(args, "--dry-run")...), " -> ")
	f.want(planned, fakekms.ARN("new")+", "+fakekms.ARN("escrow")+" (dry run)\n")
	f.want(f.read("file"), before)
	f.run("", args...)
	f.want(f.run("", args...), path+": already rewrapped\n")
	f.want(f.run("", "decrypt", "--key", fakekms.ARN("escrow"), path), "hello")
	f.fail("not encrypted under an allowed key", "", "decrypt", "--key", fakekms.ARN("app"), path)
}

func TestRewrapOfAnEncodedFileWithAnOfflineKey(t *testing.T) {
	f := newFileFixture(t)
	key, err := f.kms.GenerateDataKey(t.Context(), "alias/app", esdk.KeySize, nil)
	f.must(err)
	message, err := esdk.SealShort(esdk.NewHeader(nil,
		esdk.WrappedKey{Provider: esdk.ProviderKMS, Info: key.KeyARN, Ciphertext: key.Ciphertext},
		esdk.WrappedKey{Provider: "safe", Info: "a", Ciphertext: []byte("b")},
	), key.Plaintext, []byte("hello"))
	f.must(err)
	before := base64.StdEncoding.EncodeToString(message) + "\r\n"
	path := f.write("file", before)
	f.fail("--drop-foreign-keys", "", "rewrap", "--key", "alias/new", path)
	f.want(f.read("file"), before)
	f.run("", "rewrap", "--key", "alias/new", "--drop-foreign-keys", path)
	message, err = base64.StdEncoding.DecodeString(f.read("file"))
	f.must(err)
	f.want(f.run(string(message), "decrypt", "--key", fakekms.ARN("new")), "hello")
}
