package keycmd

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

const (
	inputID  = "1234abcd-12ab-34cd-56ef-1234567890ab"
	inputARN = "arn:aws:kms:us-east-1:111122223333:key/" + inputID
	inputRow = inputID + "  alias/a,alias/b  Enabled  SYMMETRIC_DEFAULT  ENCRYPT_DECRYPT  never  -  -  -  Café #1\n"
)

func inUTF16(text string, bom unicode.BOMPolicy) string {
	encoded, _ := unicode.UTF16(unicode.LittleEndian, bom).NewEncoder().String(text)
	return encoded
}

func TestKeyNamesAreReadAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	for clean, want := range map[string][]string{
		"":                   nil,
		"# none\n\n# at all": nil,
		"# mine\n\n  shop \nalias/pay/ # why\n" + inputID + "\n" + inputARN: {"alias/shop", "alias/pay/", inputID, inputARN},
		"KEY ID  ALIASES  STATE\n":                nil,
		"KEY ID      ALIASES  STATE\n" + inputRow: {inputID},
		inputRow: {inputID},
		"\n{\n\"keys\": [{\"keyArn\": \"" + inputARN + "\", \"state\": \"Enabled\"}], \"total\": 1}": {inputARN},
		`{"keys": []}`: nil,
	} {
		crlf := strings.ReplaceAll(clean, "\n", "\r\n")
		for _, text := range []string{clean, crlf, "\ufeff" + crlf, inUTF16(crlf, unicode.UseBOM)} {
			if got, err := readKeyNames(strings.NewReader(text)); err != nil || !slices.Equal(got, want) {
				t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
			}
		}
	}
}

func TestBadKeyNamesAreRefusedWithTheirCause(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a\ntenants/c1":                           "line 2: it does not end with a newline",
		inputARN[:60]:                             "may be cut off",
		inputRow[:70]:                             "may be cut off",
		`{"keys": [{"keyArn": "` + inputARN:       "the JSON is cut off",
		`{"keys": []} {"keys": []}`:               "not one output",
		`{"Keys": [{"KeyArn": "a"}]}`:             "not one output",
		`{"keys": [{}]}`:                          "not one output",
		inputID + "  " + inputID + "  shop\n":     "a space is not allowed",
		"shop\u00a0x\n":                           "a no-break space",
		"# mine\rshop\r":                          "carriage return",
		"pay/*\n":                                 "not the name, ID or ARN",
		inUTF16("shop\n", unicode.IgnoreBOM):      "UTF-16 without a byte-order mark",
		strings.Repeat("a", 2*maxInputLine):       "line 1",
		strings.Repeat("\n", maxInputLines) + "a": "more than",
	} {
		if got, err := readKeyNames(strings.NewReader(text)); got != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: got %q, %v, want %q", text, got, err, want)
		}
	}
}

func FuzzReadKeyNames(f *testing.F) {
	for _, seed := range []string{inputRow, inputARN, "shop\r\n", `{"keys":[{"keyArn":"` + inputARN + `"}]}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		names, err := readKeyNames(strings.NewReader(text))
		if err != nil || len(names) == 0 {
			return
		}
		again, err := readKeyNames(strings.NewReader(strings.Join(names, "\n") + "\n"))
		if err != nil || !slices.Equal(again, names) {
			t.Errorf("%q gives %q, and those give %q, %v", text, names, again, err)
		}
	})
}
