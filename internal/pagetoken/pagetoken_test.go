package pagetoken_test

import (
	"testing"

	"github.com/kmsd/kmsd/internal/pagetoken"
)

func FuzzPosition(f *testing.F) {
	f.Add("a/b")
	f.Add("\x00\xff")
	f.Add("AAAAAAAAAAAAAAAA")
	query, other := pagetoken.For("List", "a", "b"), pagetoken.For("List", "ab")
	f.Fuzz(func(t *testing.T, text string) {
		token := query.Token(text)
		if position, ok := query.Position(token); !ok || position != text {
			t.Errorf("the token of %q has the position %q, %t", text, position, ok)
		}
		if _, ok := other.Position(token); ok {
			t.Error("another query accepts the token")
		}
		if _, ok := query.Position(new(*token + "AAAA")); ok {
			t.Error("a changed token is accepted")
		}
		if _, ok := other.Position(&text); ok != (text == "") {
			t.Errorf("%q is accepted: %t", text, ok)
		}
	})
}
