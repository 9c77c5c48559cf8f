package backupfile

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"
)

func wrap(text string, width int, lineBreak string) string {
	return regexp.MustCompile(fmt.Sprintf(`.{%d}`, width)).ReplaceAllString(text, "${0}"+lineBreak)
}

// rsaKey returns a public key of some size, to which there is no private key.
func rsaKey(bits int) string {
	n := new(big.Int).SetBit(big.NewInt(1), bits-1, 1)
	return authorizedKey(&rsa.PublicKey{N: n, E: 65537})
}

func TestHolderFilesAreJudgedByTheirKeys(t *testing.T) {
	t.Parallel()
	key := must(age.ParseX25519Identity(testIdentity)).Recipient().String()
	hybrid := must(age.ParseHybridIdentity(testHybrid)).Recipient().String()
	old := newX25519Identity().Recipient().String()
	ed, large := authorizedKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public()), rsaKey(3072)
	ec := authorizedKey(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).Public())
	const plugin = "age1yubikey1qwt50d05nh5vutpdzmlg5wn80xq5negm4uj9ghv0snvdd3yysf5yw3rhl3t"
	for text, want := range map[string]string{
		"Public key: " + key + "\r\n":       key,
		"# " + old + "\r\n\r\n " + key:      key,
		"# public key: " + old + "\n" + key: key,
		hybrid + "\n  # Ada":                hybrid,
		ed + " replaces " + old:             ed,
		large + " ada@laptop\n":             large,
	} {
		if got, err := parseHolderKey([]byte(text)); err != nil || fmt.Sprint(got) != fmt.Sprint(parsePublicKey(want)) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		key + "\n" + old:               "has 2 lines",
		ed + "\r" + large:              "has 2 lines",
		"Here is mine:\n" + key:        saveKeyAlone,
		"Mine is " + key:               saveKeyAlone,
		"> " + ed:                      saveKeyAlone,
		"@revoked " + ed:               saveKeyAlone,
		"# public key: " + key:         saveKeyAlone,
		key + " " + old:                saveKeyAlone,
		wrap(hybrid, 72, "\n"):         saveKeyAlone,
		"# " + old + "\n" + key[:30]:   "is mistyped",
		ec:                             "unsupported type",
		plugin:                         "unsupported type",
		rsaKey(1024):                   "unsupported type",
		wrap(key, 1, "\x00"):           "UTF-16 without a byte-order mark",
		"# " + key + "\n" + testHybrid: "is a private key",
		key + "\n" + testIdentity[:40]: "is a private key",
		key + "\n" + wrap(strings.ReplaceAll(testIdentity, "-", "\u2010"), 30, "\n"): "is a private key",
		"# " + key + "\nAGE-PLUGIN-YUBIKEY-1QQQQQQQQQQQQQQQQQQQQ":                    "is a private key",
		"PuTTY-User-Key-File-3: ssh-ed25519\nPublic-Lines: 1\n" + ed[12:]:            "is a private key",
		ed + "\n-----BEGIN RSA PRIVATE KEY-----":                                     "is a private key",
		"-----BEGIN AGE ENCRYPTED FILE-----":                                         "is an encrypted private key",
		fmt.Sprintf(shareText, 1, 3, 2, key, sampleShares()[0]):                      "is a recovery share",
	} {
		_, err := parseHolderKey([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || regexp.MustCompile(`\w{12}`).MatchString(err.Error()) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestSplitNamesTheHoldersKeys(t *testing.T) {
	t.Parallel()
	key := must(age.ParseX25519Identity(testIdentity)).Recipient().String()
	ed := authorizedKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	f := &SplitFlags{holders: []*holder{{"ada.pub", "ada.age", parsePublicKey(key)}, {"bo.pub", "bo.age", parsePublicKey(ed + " bo@laptop")}}}
	want := "…" + key[len(key)-8:] + " (ada.pub), …" + ed[len(ed)-8:] + " (bo.pub)."
	if got := f.DescribeShares(); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
