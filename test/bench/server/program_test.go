package main

import "testing"

func TestParseProgram(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]program{
		"old=./old":                  {name: "old", path: "./old"},
		"old=./a,b=c":                {name: "old", path: "./a,b=c"},
		"new=a,b,nodes=9,client=sdk": {name: "new", path: "a,b", nodes: 9, client: sdkClient},
	} {
		if got, err := parseProgram(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{"./old", "old=./old,nodes=0", "old=./old,client=curl"} {
		if _, err := parseProgram(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}
