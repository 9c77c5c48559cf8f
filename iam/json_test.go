package iam_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// FuzzDecode checks that the decoder agrees with encoding/json, and that the offsets of each string
// are correct. Valid JSON is rejected only for its depth or for a duplicate name.
func FuzzDecode(f *testing.F) {
	seedPolicies(f)
	for _, text := range []string{
		``, ` `, `nul`, `null `, "\t[true,false , null]\r\n", `[-1.5e+7,0, 12]`, `{"a" : {"b":[ {} , [] ,"" ]}}`, `{"a":1,"a":2}`,
		`"\u00e9\ud83d\ude00\ud800\"\\"`, "\"\xff é\"", `"` + "\x7f" + `"`, "\"\x01\"", `[1,]`, `{"a"}`, `[1 2]`, `{} {}`, `"a`, "\ufeff{}", strings.Repeat("[", 12) + strings.Repeat("]", 12),
		`{"a":1,"a":2`, `{"\ud800":1,"\udc00":2}`, "{\"\xff\":1,\"\xfe\":2}", strings.Repeat("[", 12),
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, source string) {
		got, places, err := iam.Decoded(source)
		var want any
		dec := json.NewDecoder(strings.NewReader(source))
		dec.UseNumber()
		switch invalid := !json.Valid([]byte(source)); {
		case err != nil:
			var refused *awstypes.Error
			if !errors.As(err, &refused) || invalid != strings.Contains(refused.Message, "invalid json") {
				t.Fatalf("%q: %v; JSON: %t", source, err, !invalid)
			}
			return
		case invalid:
			t.Fatalf("%q is no JSON, and is read as %v", source, got)
		}
		if err := dec.Decode(&want); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q is read as %#v, want %#v, %v", source, got, want, err)
		}
		for at, value := range places {
			var there string
			if err := json.Unmarshal([]byte(source[at[0]:at[1]]), &there); err != nil || there != value {
				t.Fatalf("%q: %q is said to lie at %v, where %q lies, %v", source, value, at, there, err)
			}
		}
	})
}
