package valuecmd

import (
	"regexp"
	"testing"
)

func TestFieldsGiveThePlaceOfAMistake(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		`{"A":"1",}`:                    `near line 1, column (9|10)$`, // the comma, or what follows it
		"\n\n{'A':1}":                   `near line 3, column 2$`,
		"\ufeff{\r\n\"é\": 1 \"B\": 2}": `near line 2, column 8$`,
		"{\n\"A\":\"1\"":                `near line 2, column [78]$`,
		"{\"A\":\"\xe9\"}":              `another encoding than UTF-8$`,
		"\xff\xfe{\x00}\x00":            `another encoding than UTF-8$`,
		`{"A":“1”}`:                     `near line 1, column 6$`,
		`{"A":"\u12x4"}`:                `near line 1, column 7$`,
		"password":                      `--env-file stores one$`,
		"[1]":                           `--env-file stores one$`,
	} {
		_, err := stored{data: []byte(value)}.fields()
		if err == nil || !regexp.MustCompile(want).MatchString(err.Error()) {
			t.Errorf("%q: got %v, want %s", value, err, want)
		}
	}
}
