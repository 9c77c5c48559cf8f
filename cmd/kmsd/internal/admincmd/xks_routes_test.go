package admincmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestRouteFiles(t *testing.T) {
	for text, want := range map[string]string{
		"{}": "defines no proxy", "a: b": "a route requires addresses", "a: {addresses: ['b:1'], root: c}": "a route requires addresses",
		"a: {addresses: ['b:1'], roots: c}": "no such file", "a: {addresses: ['b:1'], roots: " + testtext.WriteFile(t, "") + "}": "it is empty",
	} {
		if _, err := parseSettings([]string{"xks.routes=" + testtext.WriteFile(t, text)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
	if in, err := parseSettings([]string{"xks.routes=none"}); err != nil || in.Routes == nil || len(in.Routes) > 0 {
		t.Errorf("got %+v, %v", in, err)
	}
}
