package policytext_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/text/policytext"
)

func TestReplace(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ statements, texts, want string }{
		{"[ 1,\n2 ,3 ]", "1,2,3", "[ 1,\n2 ,3 ]"},
		{"[ 1,\n2,3 ]", ",2,4,5", "[\n2,4,5 ]"},
		{"1", "1", "1"},
		{"1", "1,2", "[1,2]"},
	} {
		around := func(statements string) string { return ` { "Statement" : ` + statements + ` , "Id": "\u0041"}` }
		if got := policytext.Replace(around(c.statements), strings.Split(c.texts, ",")); got != around(c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestConditionsInTwoSpellingsStayApart(t *testing.T) {
	t.Parallel()
	both := policytext.Parse(`{"Condition":{"StringEquals":{"a:b":"1","A:B":"2"}}}`)
	for _, values := range []string{`"1"`, `"2"`, `["1","2"]`} {
		if one := policytext.Parse(`{"Condition":{"StringEquals":{"a:b":` + values + `}}}`); one.Equal(both) || one.Within(both) {
			t.Errorf("%s counts as both conditions", values)
		}
	}
}

func FuzzReplace(f *testing.F) {
	f.Add(`{"Statement":[ {"Sid":"],\"","Principal":{"AWS":["a","b"]}} , {"Principal":"*"}]}`)
	f.Add(`{"Statement":{"Condition":{"Bool":{"a:b":true}}}}`)
	texts := func(policy string) (all []string) {
		for _, s := range policytext.Statements(policy) {
			all = append(all, s.Text)
		}
		return all
	}
	f.Fuzz(func(t *testing.T, policy string) {
		want := append(texts(policy), "{}")
		if want[0] == "" || !json.Valid([]byte(policy)) {
			return
		}
		if got := texts(policytext.Replace(policy, want)); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
