package encryptcmd_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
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

func TestRewrapRemovesOnlyNamedKeys(t *testing.T) {
	const useFlag, useKey = "pass --keep-other-keys", "add a --key for each"
	f := newFileFixture(t)
	arns := strings.NewReplacer("APP", fakekms.ARN("app"), "ESCROW", fakekms.ARN("escrow"), "ACCOUNT", strings.Split(fakekms.ARN("app"), ":")[4])
	before := f.encrypt("hello", "--key", "alias/escrow")
	// Each row has the keys that open the file afterward, and the advice if it is refused.
	for _, c := range []struct{ flags, keys, advice string }{
		{"--from-key APP --key alias/app", "app escrow", useFlag},
		{"--from-key APP --key alias/new --dry-run", "app escrow", useFlag},
		{"--from-key APP --key alias/new --drop-foreign-keys", "app escrow", useFlag},
		{"--key alias/app", "app escrow", useKey},
		{"--from-account ACCOUNT --key alias/app", "app escrow", useKey},
		{"--key alias/app --key alias/escrow", "app escrow", ""},
		{"--from-key APP --key alias/app --keep-other-keys", "app escrow", ""},
		{"--from-key APP --key alias/new --key alias/escrow", "escrow new", ""},
		{"--from-key APP --from-key ESCROW --key alias/new", "new", ""},
		{"--from-key APP --key alias/app --drop-other-keys", "app", ""},
	} {
		path := f.write("file", before)
		args := append(strings.Fields("rewrap "+arns.Replace(c.flags)), path)
		if c.advice == "" {
			f.run("", args...)
		} else {
			f.fail("no flag names: "+fakekms.ARN("escrow")+"\n  To keep them, "+c.advice, "", args...)
		}
		if changed := f.read("file") != before; changed != (c.advice == "") {
			t.Errorf("%s: the file has changed: %t", c.flags, changed)
		}
		for _, key := range []string{"app", "escrow", "new"} {
			if strings.Contains(c.keys, key) {
				f.want(f.run("", "decrypt", "--key", fakekms.ARN(key), path), "hello")
			} else {
				f.fail("not encrypted under an allowed key", "", "decrypt", "--key", fakekms.ARN(key), path)
			}
		}
	}
	f.fail("can't be used together", "", "rewrap", "--from-key", fakekms.ARN("app"), "--key", "alias/app", "--keep-other-keys", "--drop-other-keys", f.path("file"))
}

func TestRewrapCountsEachReplicaAsAKey(t *testing.T) {
	f := newFileFixture(t)
	id := "mrk-" + strings.Repeat("1", 32)
	here := fakekms.ARN(id)
	there := strings.Replace(here, fakekms.Region, "eu-west-1", 1)
	arns := strings.NewReplacer("ID", id, "HERE", here, "THERE", there, "NEW", fakekms.ARN("new"), "ESCROW", fakekms.ARN("escrow"))
	for _, c := range []struct{ before, flags, after, refusal string }{
		{"HERE THERE", "--key HERE", "HERE THERE", "no flag names: THERE"},
		{"HERE THERE", "--from-key HERE --key NEW", "HERE THERE", "no flag names: THERE"},
		{"HERE THERE", "--from-key ID --key NEW", "HERE THERE", "no flag names: THERE"},
		{"THERE ESCROW", "--from-key HERE --key NEW --keep-other-keys", "THERE ESCROW", "only a replica"},
		{"HERE THERE", "--key HERE --key THERE", "HERE THERE", ""},
		{"HERE THERE", "--from-key ID --from-key THERE --key NEW", "NEW", ""},
		{"HERE THERE", "--from-key HERE --key NEW --drop-other-keys", "NEW", ""},
		{"HERE THERE", "--from-key HERE --key NEW --keep-other-keys", "NEW THERE", ""},
		{"THERE ESCROW", "--from-key THERE --key NEW --keep-other-keys", "NEW ESCROW", ""},
		{"THERE", "--key HERE", "HERE", ""},
		{"THERE", "--from-key HERE --key NEW", "NEW", ""},
		{"THERE", "--from-key ID --key NEW --keep-other-keys", "NEW", ""},
	} {
		encrypt := "encrypt --key " + strings.ReplaceAll(c.before, " ", " --key ")
		path := f.write("file", f.run("hello", strings.Fields(arns.Replace(encrypt))...))
		args := append(strings.Fields("rewrap "+arns.Replace(c.flags)), path)
		if c.refusal == "" {
			f.run("", args...)
			f.run("", args...) // a repetition must not remove a replica that was kept
		} else {
			f.fail(arns.Replace(c.refusal), "", args...)
		}
		message, err := envelope.Open(strings.NewReader(f.read("file")))
		f.must(err)
		var keys []string
		for _, key := range message.Keys {
			keys = append(keys, key.Info)
		}
		f.want(strings.Join(keys, " "), arns.Replace(c.after))
		f.want(f.run("", "decrypt", path), "hello")
	}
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
