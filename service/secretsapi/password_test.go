package secretsapi_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestGetRandomPassword(t *testing.T) {
	t.Parallel()
	k := start(t)
	onlyDigits := obj{"ExcludeLowercase": true, "ExcludeUppercase": true, "ExcludePunctuation": true}
	for _, tt := range []struct {
		request  []obj
		patterns string
	}{
		{nil, `^[!-~]{32}$`},
		{[]obj{{"PasswordLength": 4}}, `^.{4}$ [a-z] [A-Z] [0-9] [[:punct:]]`},
		{[]obj{{"PasswordLength": 1, "RequireEachIncludedType": false}}, `^.$`},
		{[]obj{onlyDigits, {"ExcludeCharacters": "01234567é"}}, `^[89]{32}$`},
		{[]obj{onlyDigits, {"PasswordLength": 4096, "IncludeSpace": true}}, `^[0-9\x20]+$ \x20 0 9`},
		{[]obj{{"ExcludeNumbers": true, "PasswordLength": 200}}, `^\D{200}$`},
	} {
		for range 10 {
			password := k.must("GetRandomPassword", merged(obj{}, tt.request))["RandomPassword"].(string)
			for pattern := range strings.FieldsSeq(tt.patterns) {
				if !regexp.MustCompile(pattern).MatchString(password) {
					t.Errorf("%v: %q does not match %s", tt.request, password, pattern)
				}
			}
		}
	}
	k.want(badParameter, root, "GetRandomPassword", obj{"PasswordLength": 3})
	k.want(badParameter, root, "GetRandomPassword", merged(onlyDigits, []obj{{"ExcludeNumbers": true}}))
	k.want(invalid, root, "GetRandomPassword", obj{"PasswordLength": 4097})
}
