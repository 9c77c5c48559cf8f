package secretsapi

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func FuzzReformat(f *testing.F) {
	f.Add(`{"a":[{"b":"}\"\\"},[],{},1.5e3],"c" : {"d":null}}`)
	f.Fuzz(func(t *testing.T, text string) {
		var want, got bytes.Buffer
		if json.Compact(&want, []byte(text)) != nil {
			return
		}
		if err := json.Compact(&got, []byte(reformat(text))); err != nil || got.String() != want.String() {
			t.Errorf("%q became %q", text, reformat(text))
		}
	})
}

func FuzzParseID(f *testing.F) {
	f.Add("app/db")
	f.Add("arn:aws:secretsmanager:us-east-1:111122223333:secret:app/db-AbCdEf")
	f.Fuzz(func(t *testing.T, id string) {
		arn, name, ok := parseID(id)
		if ok && (name == "" || strings.ContainsAny(name, ":*?") || id != name && id != arn.String()) {
			t.Errorf("%q was accepted as %q of %v", id, name, arn)
		}
	})
}
