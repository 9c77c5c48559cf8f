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

func TestKeyInAnEarlierMailIsRefused(t *testing.T) {
	t.Parallel()
	key := must(NewIdentity()).Recipient().String()
	const header = "From: Bob\r\nSent: Monday\r\nSubject: your key\r\n\r\n"
	for _, before := range []string{
		"Attached.\r\n\r\n" + header,
		header + "Attached.\n\n" + header,
		"Anbei.\n-----Ursprüngliche Nachricht-----\nVon: Bob\n\n",
		"In allegato.\r\n\r\nDa: Bob\r\nInviato: lunedì\r\nA: Ada\r\nOggetto: chiave\r\n\r\n",
		"请查收。\n\n发件人：Bob\n发送时间：周一\n收件人：Ada\n主题：密钥\n\n",
		"Ci-joint.\n \nDe\u00a0: Bob\n\n",
		"Attached.\n\nOn Monday, Bob wrote:\nLike mine: ",
		"<div>Attached.</div><blockquote type=\"cite\">",
	} {
		if got, err := parseHolderKey([]byte(before + key)); err == nil || !strings.Contains(err.Error(), "only in a quoted message") {
			t.Errorf("%q: got %v, %v", before, got, err)
		}
	}
	for _, text := range []string{
		header + key,
		"\n" + header + key,
		"Received: by a server\n" + header + key,
		key + "\n\n" + header + "Please send it.",
		"On Monday, Bob wrote:\n\n> Please send it.\n\n" + key,
		"Hello,\n\nName: Ada\nTeam: Payments\nKey: " + key + "\n",
		"This is what age-keygen wrote:\n" + key,
	} {
		if got, err := parseHolderKey([]byte(text)); err != nil || fmt.Sprint(got) != key {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

func TestHolderFilesAreJudgedByTheirKeys(t *testing.T) {
	t.Parallel()
	key := must(age.ParseX25519Identity(testIdentity)).Recipient().String()
	hybrid := must(age.ParseHybridIdentity(testHybrid)).Recipient().String()
	old := must(NewIdentity()).Recipient().String()
	ed, large := authorizedKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public()), rsaKey(3072)
	ec := authorizedKey(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).Public())
	const plugin = "age1yubikey1qwt50d05nh5vutpdzmlg5wn80xq5negm4uj9ghv0snvdd3yysf5yw3rhl3t"
	const dkim = "DKIM-Signature: v=1;\n bh=47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=;\n\n"
	quote := "\n> like mine: " + old
	rfc4716 := func(key string) string {
		return "---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: \"ada\"\r\n" + wrap(strings.Fields(key)[1], 64, "\r\n") + "\r\n---- END SSH2 PUBLIC KEY ----\r\n"
	}
	for text, want := range map[string]string{
		"# created: 2027-01-04T12:00:00Z\n# public key: " + key:    key,
		"> Hi,\n\n> my key is \"" + strings.ToUpper(key) + "\".\n": key,
		"# " + old + "\n" + key:                                    key,
		"# public key: " + old + "\n" + key:                        key,
		"# old: " + old + "\n# public key: " + key:                 key,
		"Mine:\n" + key + "\n\n> Please send your key.":            key,
		"Key #1: " + key: key,
		key + "\nI kept the PRIVATE KEY (AGE-SECRET-KEY-...) safe.": key,
		key + "\n" + key:                                       key,
		plugin + "\n" + key:                                    key,
		wrap(hybrid, 72, "\n> ") + "\nAda":                     hybrid,
		ec + "\n" + ed + "\n" + rsaKey(1024):                   ed,
		ed + "\nada@laptop":                                    ed,
		ed + " replaces " + old:                                ed,
		`command="a#b" ` + ed:                                  ed,
		rfc4716(ed):                                            ed,
		rfc4716(large):                                         large,
		strings.Replace(large, " ", "\n", 1) + "\nada":         large,
		wrap(strings.ReplaceAll(large, "=", "=3D"), 75, "=\n"): large,
	} {
		if got, err := parseHolderKey([]byte(text)); err != nil || fmt.Sprint(got) != fmt.Sprint(parsePublicKey(want)) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		ed + "\n" + wrap(large, 72, "\n"):                                  "has 2 usable public keys",
		key + " # was " + old:                                              "has 2 usable public keys",
		"# public key: " + key + quote:                                     "has 2 usable public keys",
		"Key #1: " + key + quote:                                           "has 2 usable public keys",
		"# mine: " + key + quote:                                           "key on line 1",
		"See the attachment." + quote:                                      "only in a quoted message",
		"See the attachment.\n-----Original Message-----\nmine is\n" + old: "only in a quoted message",
		"Mine:\n" + ec + "\n\nFrom: the operator\n" + ed:                   "key on line 2",
		dkim + "Public key: " + old:                                        "key on line 2",
		key + "\nPGP: " + strings.Repeat("AB12", 10):                       "has a usable public key, but perhaps another",
		plugin + quote:                                                     "key on line 1",
		ec + quote:                                                         "key on line 1",
		ec + "\n> " + ed:                                                   "key on line 1",
		ec + "\n# public key: " + old:                                      "key on line 1",
		dkim + quote:                                                       "key on line 2",
		large[:200] + quote:                                                "key on line 1",
		large[:200] + "\n" + old:                                           "key on line 1",
		"agel" + key[4:] + quote:                                           "key on line 1",
		"aeg1" + key[4:] + "\n" + old:                                      "key on line 1",
		"age1qq1" + key[7:] + "\n" + old:                                   "key on line 1",
		strings.Replace(ed, "AAAAC3", "AAAC3", 1) + quote:                  "key on line 1",
		ec + " ada replaces " + old:                                        "unsupported type",
		"# " + old + "\n# " + key:                                          "commented out or revoked",
		"# old: " + old + "\nA new one will follow.":                       "commented out or revoked",
		"> # old: " + old:                                                  "commented out or revoked",
		"# REVOKED, laptop stolen: " + old:                                 "commented out or revoked",
		"#" + ed:                                                           "commented out or revoked",
		"@revoked * " + ed:                                                 "commented out or revoked",
		"# " + old + "\n" + key[:30]:                                       "key on line 2",
		ed + "\n" + hybrid[:100]:                                           "key on line 2",
		ed[:len(ed)-3] + "\nada@laptop":                                    "key on line 1",
		"# " + old + "\n" + ec:                                             "unsupported type",
		"# " + old + "\n" + plugin:                                         "unsupported type",
		rsaKey(1024):                                                       "unsupported type",
		"Ada will send it on Monday":                                       "has no public key",
		"# " + key + "\n" + testHybrid:                                     "is a private key",
		key + "\n" + testIdentity[:40]:                                     "is a private key",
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
