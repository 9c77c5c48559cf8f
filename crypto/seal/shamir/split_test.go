package shamir_test

import (
	"bytes"
	"math/bits"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/crypto/seal/shamir"
)

const identity = "an identity of the length that age's have, which is 74 letters and digits."

func split(t testing.TB, needed, total int) []string {
	t.Helper()
	shares, err := shamir.Split([]byte(identity), needed, total)
	if err != nil || len(shares) != total {
		t.Fatalf("got %d shares, %v", len(shares), err)
	}
	return shares
}

// combine returns the identities in the lines, joined by commas.
func combine(lines ...string) (string, error) {
	var c shamir.Combiner
	if _, err := c.Add(strings.Join(lines, "\n")); err != nil {
		return "", err
	}
	identities, err := c.Identities()
	return string(bytes.Join(identities, []byte(","))), err
}

func TestEverySubsetOfRecoveryShares(t *testing.T) {
	t.Parallel()
	shares := split(t, 3, 5)
	for subset := uint(1); subset < 1<<len(shares); subset++ {
		var given []string
		for i, share := range shares {
			if subset&(1<<i) != 0 {
				given = append(given, share, share) // a repeated share counts once
			}
		}
		for range 2 {
			slices.Reverse(given)
			got, err := combine(given...)
			if enough := bits.OnesCount(subset) >= 3; enough && (got != identity || err != nil) {
				t.Errorf("subset %05b: got %q, %v", subset, got, err)
			} else if !enough && (got != "" || err == nil || !strings.HasPrefix(err.Error(), "too few shares")) {
				t.Errorf("subset %05b, below the threshold: got %q, %v", subset, got, err)
			}
		}
	}
}

func TestRecoveryShareLimits(t *testing.T) {
	t.Parallel()
	if got, err := combine(split(t, shamir.MaxShares, shamir.MaxShares)...); got != identity {
		t.Errorf("the largest set: %v", err)
	}
	for _, c := range [][2]int{{1, 3}, {0, 0}, {4, 3}, {2, shamir.MaxShares + 1}} {
		if _, err := shamir.Split([]byte(identity), c[0], c[1]); err == nil {
			t.Errorf("%d of %d was accepted", c[0], c[1])
		}
	}
}

func TestPastedRecoveryShares(t *testing.T) {
	t.Parallel()
	shares := split(t, 2, 3)
	text := shares[2] + "\n" + shares[0]
	for name, pasted := range map[string]string{
		"in one line":      shares[2] + shares[0],
		"in lower case":    strings.ToLower(text),
		"among prose":      "Here is my kmsd share 1: " + shares[2] + " Regards, Cy\n# Ada's\n\"" + shares[0] + "\", thanks",
		"quoted in a mail": regexp.MustCompile(`.{60}`).ReplaceAllString(text, "$0\r\n> "),
		"with spaces":      strings.ReplaceAll(text, "-", "\u00a0"),
		"with long dashes": strings.ReplaceAll(text, "-", "\u2014"),
		"with look-alikes": strings.NewReplacer("0", "O", "1", "l").Replace(text),
	} {
		if got, err := combine(pasted); got != identity {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A wrong share is reported even if the others suffice: otherwise its holder would believe it proven.
func TestWrongRecoveryShares(t *testing.T) {
	t.Parallel()
	shares := split(t, 2, 3)
	wrong := []string{shamir.ForgeRecoveryShare(shares[2], true)}
	// The last character is left out, because some of its bits are padding.
	for i := len("KMSDSHARE1-"); i < len(shares[2])-1; i++ {
		if shares[2][i] == '-' {
			continue
		}
		before, after := shares[2][:i], shares[2][i+1:]
		typo := "X"
		if shares[2][i] == 'X' {
			typo = "Y"
		}
		wrong = append(wrong, before+typo+after, before+after)
		if i >= len("KMSDSHARE1-")+3*len("GROUPOF8-") { // less may be a note
			wrong = append(wrong, before)
		}
	}
	for _, share := range wrong {
		got, err := combine(shares[0], "", shares[1], share)
		if got != "" || err == nil || err.Error() != "the share on line 4 is mistyped or truncated" {
			t.Fatalf("%s: got %q, %v", share, got, err)
		}
	}
	modified := []string{shamir.ForgeRecoveryShare(shares[0], false), shamir.ForgeRecoveryShare(shares[1], false)}
	if _, err := combine(modified...); err == nil || !strings.Contains(err.Error(), "were modified") {
		t.Errorf("another sealed identity: %v", err)
	}
}

func TestRecoverySharesOfTwoSets(t *testing.T) {
	t.Parallel()
	a, b := split(t, 2, 3), split(t, 2, 3)
	for line, given := range map[string][]string{"1": {a[0], b[1]}, "3": {a[0], a[1], b[1]}} {
		got, err := combine(given...)
		if got != "" || err == nil || !strings.HasPrefix(err.Error(), "the shares belong to 2 different sets: the set on line "+line) {
			t.Errorf("%d shares: got %q, %v", len(given), got, err)
		}
	}
	if got, err := combine(a[0], b[1], b[2], a[2]); got != identity+","+identity {
		t.Errorf("two complete sets: got %q, %v", got, err)
	}
}

func FuzzRecoveryShares(f *testing.F) {
	shares := split(f, 2, 3)
	f.Add(shares[0] + "\n" + shares[1])
	f.Add("KMSDSHARE1-00000000")
	f.Add("kmsd share l=C2=A0" + shares[0][len("KMSDSHARE1"):])
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := combine(text)
		if strings.Trim(strings.ReplaceAll(got, identity, ""), ",") != "" {
			t.Errorf("got another identity: %q", got)
		}
		if err != nil && len(err.Error()) > 250 {
			t.Errorf("the error may quote the text: %v", err)
		}
	})
}
