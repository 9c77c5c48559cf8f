package backupfile

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// These identities have every character for which there is a look-alike.
const (
	testIdentity = "AGE-SECRET-KEY-1LJ72EQV0VWLRKWY67SU7QTQPHZNVJ85MWD044H98YU4Q683RR9JQU2F80Z"
	testHybrid   = "AGE-SECRET-KEY-PQ-1J2EDUD332U4ZFWZ0WNUPY05HFG9X50FS86GFWH0CD0TC9PLSKZSSLRG2UK"
)

// identitiesIn returns the identities in a file, separated by spaces. It also fails if anything was skipped.
func identitiesIn(text string) (string, error) {
	var found identities
	if err := found.add("file", []byte(text)); err != nil {
		return "", err
	}
	keys, err := found.combine("file")
	if err != nil {
		return "", err
	}
	return strings.Trim(fmt.Sprint(keys.Identities), "[]"), found.skipped
}

func sampleShares() []string {
	text := must(os.ReadFile("../../../../examples/read-backup/sample-shares.txt"))
	return regexp.MustCompile(`KMSDSHARE1-\S+`).FindAllString(string(text), -1)
}

// TestMailedSecrets appends a secret to a file that would work without it, so that skipping it would go unnoticed.
func TestMailedSecrets(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	shares := sampleShares()
	refusal := regexp.MustCompile(`^file: the (identity|share) on line [2-5] is mistyped or truncated(\nfile: too few shares.*)?$`)
	for _, c := range []struct {
		before, secret string
		lookAlikes     []string
	}{
		{testHybrid, testIdentity, []string{"0", "O", "L", "1", "1", "l", "8", "B"}},
		{testIdentity, testHybrid, []string{"0", "o", "L", "I", "1", "I", "6", "b"}},
		{testIdentity + " " + shares[0], shares[1], []string{"0", "O", "1", "l"}},
		{shares[0] + " " + shares[1], shares[2], []string{"1", "I"}},
	} {
		want := must(identitiesIn(c.before + "\n" + c.secret))
		for range sweep.Size(150, 5000) {
			text := c.before + "\n" + string(testtext.Mailed(r, c.secret, c.lookAlikes...))
			if got, err := identitiesIn(text); got != want {
				t.Fatalf("%q: got %q, %v", text, got, err)
			}
			mistyped := testtext.Mistyped(r, c.secret, len("AGE-SECRET-KEY-PQ-1"))
			text = c.before + "\n" + string(testtext.Mailed(r, mistyped, c.lookAlikes...))
			if _, err := identitiesIn(text); err == nil || !refusal.MatchString(err.Error()) {
				t.Fatalf("with a typo, %q: got %v", text, err)
			}
		}
	}
}

func TestUnusualIdentityFiles(t *testing.T) {
	t.Parallel()
	shares := sampleShares()
	inFours := regexp.MustCompile(`\w{4}`).ReplaceAllString(testIdentity, "$0 ")
	const unsealShare = "1-HZEH7H91-C4Q3Q2RN-APKS9TQX-X6VS079N-1PVFTRTE-W5QAX966-S8D8TW6V-CR3QQG27\n"
	for _, text := range []string{
		inFours,
		strings.NewReplacer("A", "\u0410", "E", "\u0395", "0", "Ø", "1", "１").Replace(testIdentity),
		strings.ReplaceAll(testIdentity, "-", "=96"),
		testIdentity + "\n" + unsealShare + unsealShare,
		"# AGE-SECRET-KEY-1… goes here\n# age secret key 1\n# public key: " + newX25519Identity().Recipient().String() + "\n" + testIdentity,
	} {
		if got, err := identitiesIn(text); got != testIdentity {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	// An equals sign is not always quoted-printable.
	if _, err := identitiesIn(strings.ReplaceAll(shares[0]+shares[1], "-", "=")); err != nil {
		t.Error(err)
	}
	for _, damaged := range []string{
		testIdentity[:18], inFours[:len(inFours)-9], strings.Replace(testIdentity, "SECRET", "SECERT", 1), strings.Replace(testIdentity, "-1", "-", 1),
		"kmsd share l" + shares[0][10:40], strings.Replace(shares[0], "SHARE", "SHAER", 1), shares[0][72:],
	} {
		if _, err := identitiesIn(testHybrid + "\n\n" + damaged); err == nil || !strings.HasSuffix(err.Error(), "on line 3 is mistyped or truncated") {
			t.Errorf("%q: got %v", damaged, err)
		}
	}
}

func TestSkippedTextMattersOnlyIfTheRestIsNotEnough(t *testing.T) {
	t.Parallel()
	shares := sampleShares()
	damaged := strings.Replace(shares[2], "SHARE", "SHAER", 1)
	for text, wantErr := range map[string]string{
		testIdentity + "\n" + strings.Repeat("12345678\n", 10):                                         "", // a list of backup codes
		shares[0] + "\n" + damaged + "\n" + shares[1]:                                                  "",
		shares[0] + "\n" + damaged:                                                                     "the share on line 2 is mistyped",
		"# starts with KMSDSHARE1\n" + testIdentity:                                                    "",
		"# old one: AGE-SECRET-KEY-1QQQ...\n" + testIdentity:                                           "",
		"# old one: KMSDSHARE1-0AB...\nThe new identity follows below.\n" + testIdentity:               "",
		"A share starts with KMSDSHARE1. Keep yours in a safe place.\n" + shares[0] + "\n" + shares[1]: "",
		shares[0] + "\n" + shares[1][:15]:                                                              "the share on line 2 is mistyped",
		testIdentity[:19]:                                                                              "the identity on line 1 is mistyped",
		damaged:                                                                                        "the share on line 1 is mistyped",
	} {
		var found identities
		err := found.add("file", []byte(text))
		if err == nil {
			_, err = found.combine("file")
		}
		if (err == nil) != (wantErr == "") || !strings.Contains(fmt.Sprint(err), wantErr) {
			t.Errorf("%q: got %v, want %q", text, err, wantErr)
		}
	}
}

// Holders prove their shares by giving more than the threshold.
func TestMistypedSpareShareIsRefused(t *testing.T) {
	t.Parallel()
	shares := sampleShares()
	for i := len("KMSDSHARE1-"); i < 60; i++ {
		if shares[2][i] == '-' {
			continue
		}
		for _, separator := range []string{"-", " ", ""} {
			mistyped := strings.ReplaceAll(shares[2][:i]+shares[2][i+1:], "-", separator)
			if err := new(identities).add("file", []byte(shares[0]+"\n"+shares[1]+"\n"+mistyped)); err == nil {
				t.Errorf("%q was skipped", mistyped)
			}
		}
	}
}

func FuzzIdentities(f *testing.F) {
	f.Add(testIdentity)
	f.Add("> age secret key pq l=C2=A0" + testHybrid[19:])
	f.Fuzz(func(t *testing.T, text string) {
		got, err := identitiesIn(text)
		if again, _ := identitiesIn(got); again != got {
			t.Errorf("%q was taken for %q, and that for %q", text, got, again)
		}
		if err != nil && regexp.MustCompile(`\w{20}`).MatchString(err.Error()) {
			t.Errorf("the error may quote the text: %v", err)
		}
	})
}
