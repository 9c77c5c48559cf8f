package config

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

var testShares = []string{
	"1-HZEH7H91-C4Q3Q2RN-APKS9TQX-X6VS079N-1PVFTRTE-W5QAX966-S8D8TW6V-CR3QQG27",
	"3-HZEH7H91-XV5RFZK5-EPPCG6ZV-5ZD7N03R-MT2D3X8M-RXA9CZDH-243W5XZJ-XW48S16V",
}

// TestShareAsSaved reads two shares from one input, as seal change does.
func TestShareAsSaved(t *testing.T) {
	t.Parallel()
	printed := Seals{{Kind: sealShamir, value: "2of2"}}.DescribeShares(testShares, "[::1]:9500")
	commented := "# Anna\n#" + testShares[1] + "\n\n" + testShares[0] + " # Jörg\n" + testShares[1] + "\n# end\n"
	for _, text := range []string{printed, testShares[0] + "\n" + testShares[1], commented} {
		for name, data := range testtext.Encodings(text) {
			r := &ShareReader{In: bytes.NewReader(data)}
			for _, want := range testShares {
				if got, err := r.Ask(t.Context(), ""); got != want {
					t.Errorf("%q, %s: got %q, %v, want %q", text, name, got, err, want)
				}
			}
			if got, err := r.Ask(t.Context(), ""); err == nil || err.Error() != "there is no share" {
				t.Errorf("%q, %s: at the end got %q, %v", text, name, got, err)
			}
		}
	}
}

func TestMailedShares(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	mailed := func(share string) []byte { return testtext.Mailed(random, share, "0", "O", "1", "l") }
	refusal := regexp.MustCompile(`^line \d+: this is not a share[a-z ,:]+$`)
	for range sweep.Size(200, 10000) {
		data := append(mailed(testShares[0]), mailed(testShares[1])...)
		r := &ShareReader{In: bytes.NewReader(data)}
		for _, want := range testShares {
			if got, err := r.Ask(t.Context(), ""); got != want {
				t.Fatalf("%q: got %q, %v, want %q", data, got, err, want)
			}
		}
		data = append(mailed(testtext.Mistyped(random, testShares[0], 2)), mailed(testShares[1])...)
		r = &ShareReader{In: bytes.NewReader(data)}
		if got, err := r.askUntilIntact(t.Context(), ""); got != testShares[1] {
			t.Fatalf("after a typo, %q: got %q, %v", data, got, err)
		}
		if got, err := r.askUntilIntact(t.Context(), ""); err == nil || !refusal.MatchString(err.Error()) {
			t.Fatalf("with a typo, %q: got %q, %v", data, got, err)
		}
	}
}

// The input stays open, so the reader must not wait for its end.
func TestRefusedShareInput(t *testing.T) {
	t.Parallel()
	mistyped := strings.Replace(testShares[1], "X", "Y", 1)
	for text, want := range map[string]string{
		"# Ada\n\nBo's:\n" + mistyped + "\n":                 "line 5: ",
		"> " + mistyped[:20] + "\n> " + mistyped[20:] + "\n": "line 2: ",
	} {
		r := &ShareReader{In: io.MultiReader(strings.NewReader(testShares[0]+"\n"+text), iotest.ErrReader(io.ErrNoProgress))}
		if _, err := r.Ask(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Ask(t.Context(), ""); !errors.Is(err, shamir.ErrNoShare) || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestIntactShareWinsOverNotes(t *testing.T) {
	t.Parallel()
	for _, note := range []string{
		"Share 1 of 3 of keystore.platform.internal.acmecorp.com:9500, set HZEH7H91:",
		"Share 1 of 3 of node0:9500, set HZEH7H91: # received 20270104, verified 20270105",
		"Received 20270104, verified 20270105",
		"Attached herewith: recovery material",
		strings.Repeat("A long paragraph. ", 300),
		strings.Repeat("1 1 1 1\n", 1000),
	} {
		r := &ShareReader{In: strings.NewReader(note + "\n" + testShares[0])}
		if got, err := r.Ask(t.Context(), ""); got != testShares[0] {
			t.Errorf("%.80q: got %q, %v", note, got, err)
		}
		if _, err := r.askUntilIntact(t.Context(), ""); !errors.Is(err, errNoSecret) {
			t.Errorf("%.80q: at the end got %v", note, err)
		}
	}
}

func TestInputWithoutShare(t *testing.T) {
	t.Parallel()
	const tooLong = "the input is longer than 262144 bytes"
	mistyped := strings.Replace(testShares[1], "X", "Y", 1)
	for text, want := range map[string]string{
		"Ada's:\n# " + testShares[0] + "\n":                          "there is no share outside comments: line 2 starts with #",
		"\na note\n":                                                 "from line 2 on: ",
		"a note\n" + testShares[0][:50]:                              "line 2: ",
		strings.Repeat("# x\n", 70000):                               tooLong,
		strings.Repeat("x", 270000):                                  tooLong,
		strings.Repeat(mistyped+strings.Repeat(" ", 1000)+"\n", 300): tooLong,
	} {
		r := &ShareReader{In: strings.NewReader(text)}
		if _, err := r.askUntilIntact(t.Context(), ""); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.80q: got %v, want %q", text, err, want)
		}
	}
}
