package iam_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
)

// plainMatch matches by the definition: * stands for any characters, ? for one (AWS IAM:
// "String condition operators"). fits[j] reports whether what was read of the pattern matches
// the first j characters.
func plainMatch(pattern, text string) bool {
	chars := []rune(text)
	fits := make([]bool, len(chars)+1)
	fits[0] = true
	for _, p := range pattern {
		next := make([]bool, len(chars)+1)
		for j := range next {
			switch {
			case p == '*':
				next[j] = fits[j] || j > 0 && next[j-1]
			case j > 0:
				next[j] = fits[j-1] && (p == '?' || p == chars[j-1])
			}
		}
		fits = next
	}
	return fits[len(chars)]
}

// letters is a random text of a few characters, so that parts of it repeat.
func letters(r *rand.Rand, alphabet []rune, most int) string {
	var b strings.Builder
	for range r.IntN(most + 1) {
		b.WriteRune(alphabet[r.IntN(len(alphabet))])
	}
	return b.String()
}

// likely returns a pattern that has a fair chance of matching the text: pieces of the text, with
// some characters and runs replaced by wildcards.
func likely(r *rand.Rand, text string) string {
	var b strings.Builder
	for _, c := range text {
		switch n := r.IntN(24); {
		case n < 8:
			b.WriteRune('?')
		case n < 10:
			b.WriteString(strings.Repeat("*", 1+r.IntN(2)))
		case n < 12 && strings.HasSuffix(b.String(), "*"):
		case n == 12 && r.IntN(8) == 0:
			b.WriteRune('b')
		default:
			b.WriteRune(c)
		}
	}
	return b.String()
}

// TestPatternsMatchAsDefined compares random patterns and texts with the plain matcher:
// short ones, and such as are longer than what is tried at once.
func TestPatternsMatchAsDefined(t *testing.T) {
	t.Parallel()
	n, seed := pairs(t, 20_000)
	t.Logf("KMSD_TEST_SEED=%d KMSD_TEST_PAIRS=%d", seed, n)
	r := rand.New(rand.NewPCG(seed, 0))
	matched := 0
	for i := range n {
		alphabet, most := []rune("ab"), 12
		if i%2 == 1 {
			alphabet = []rune("abé日")
		}
		if i%10 == 0 {
			most = 300
		}
		text := letters(r, alphabet, most)
		pattern := likely(r, text)
		if i%3 == 0 {
			pattern = letters(r, append(alphabet, '*', '?'), most/2)
		}
		got, _ := iam.Match(pattern, text)
		if want := plainMatch(pattern, text); got != want {
			t.Fatalf("%q and %q: got %t, want %t", pattern, text, got, want)
		}
		if got {
			matched++
		}
	}
	if matched < n/10 || matched > n*9/10 {
		t.Errorf("%d of %d match: the test tests little", matched, n)
	}
}

func TestPatterns(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		pattern, text string
		want          bool
	}{
		{"", "", true}, {"", "a", false}, {"*", "", true}, {"?", "", false}, {"?", "é", true}, {"??", "é", false}, {"*??x", "日x", false}, {"*??x", "a日x", true},
		{"*" + strings.Repeat("?", 6000) + "a", strings.Repeat("b", 6000) + "a", true}, {"*" + strings.Repeat("?", 6000) + "a", strings.Repeat("b", 5999) + "a", false},
		{"*a?c*", strings.Repeat("ab", 63) + "abc", true}, {"*a?c*a?c*", strings.Repeat("ab", 63) + "abc", false},
		{"*�*", "a\xffb", false}, {"*?*", "\xff", true},
	} {
		if got, _ := iam.Match(tt.pattern, tt.text); got != tt.want {
			t.Errorf("%.40q and %.40q: got %t, want %t", tt.pattern, tt.text, got, tt.want)
		}
	}
}

// The longest possible value is matched against the worst-case patterns. A pattern with only *
// takes one step per 64 bytes of text and one per part. A pattern with ? takes one step per 64
// pairs of a pattern character and a text character.
func TestPatternsTakeFewSteps(t *testing.T) {
	t.Parallel()
	text := strings.Repeat("a", 8191) + "b"
	for _, pattern := range []string{
		"*" + strings.Repeat("a?", 2000) + "c*", "*" + strings.Repeat("?a", 4000) + "?c*", strings.Repeat("*a?", 2000) + "*c*", "*" + strings.Repeat("a", 4000) + "c*",
		strings.Repeat("*a", 4000) + "*c*", strings.Repeat("*aaaa", 1000) + "*c*", "*" + strings.Repeat("?", 6000) + "c", "*" + strings.Repeat("?", 6000) + "c*",
	} {
		most := strings.Count(pattern, "*") + len(text)/64
		if strings.Contains(pattern, "?") {
			most = len(text) + len(pattern)*len(text)/64
		}
		if ok, steps := iam.Match(pattern, text); ok || steps > most {
			t.Errorf("%.20q of %d: %d steps of %d, matches %t", pattern, len(pattern), steps, most, ok)
		}
	}
}
