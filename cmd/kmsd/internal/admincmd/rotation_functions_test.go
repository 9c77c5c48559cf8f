package admincmd

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestFunctionFiles(t *testing.T) {
	const arn = "arn:aws:lambda:us-east-1:111122223333:function:db"
	key := testtext.WriteFile(t, "\xff\xfek\x00e\x00y\x00\r\x00\n\x00") // as PowerShell saves it
	parse := func(text string) (*admin.SetConfigRequest, error) {
		return parseSettings([]string{"rotation.functions=" + testtext.WriteFile(t, strings.ReplaceAll(text, "KEY", key))})
	}
	in, err := parse("\ufeff" + arn + ":\r\n  url: https://a\r\n  accounts: [111122223333, '000000000007']\r\n  key-file: KEY\r\n")
	want := []admin.RotationFunction{{ARN: arn, URL: "https://a", Accounts: []string{"111122223333", "000000000007"}, Key: "key"}}
	if err != nil || !reflect.DeepEqual(in.RotationFunctions, want) {
		t.Errorf("got %#v, %v", in, err)
	}
	for text, want := range map[string]string{
		"{}":                                   "defines no function",
		"a: b":                                 "a function requires",
		"a: {url: b, accounts: ['1'], key: c}": "a function requires",
		"a: {url: b, accounts: [000000000007], key-file: KEY}":  "in quotes",
		"a: {url: b, accounts: ['1'], key-file: c}":             "no such file",
		"a: {url: b, accounts: ['1'], key-file: KEY, roots: c}": "no such file",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
	if in, err := parseSettings([]string{"rotation.functions=none"}); err != nil || in.RotationFunctions == nil {
		t.Errorf("got %+v, %v", in, err)
	}
}
