package crypto_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"testing"

	"github.com/kmsd/kmsd/crypto"
)

// The golden blob was made once by EncryptBuiltIn, and must always remain readable.
func TestBuiltInBlob(t *testing.T) {
	t.Parallel()
	m, openErr := crypto.OpenMaterial("1234abcd-12ab-34cd-56ef-1234567890ab", bytes.Repeat([]byte{7}, crypto.MaterialSize))
	context, contextErr := crypto.CanonicalContext(map[string]string{"PARAMETER_ARN": "arn"})
	text, readErr := os.ReadFile("testdata/builtin_blob.hex")
	golden, hexErr := hex.DecodeString(string(text))
	if err := errors.Join(openErr, contextErr, readErr, hexErr); err != nil {
		t.Fatal(err)
	}
	fresh, _ := m.EncryptBuiltIn(nil, context, []byte("value"))
	ordinary, _ := m.Encrypt(nil, context, []byte("value"))
	for name, tt := range map[string]struct {
		raw           []byte
		builtIn, open bool
	}{
		"golden":       {golden, true, true},
		"fresh":        {fresh, true, true},
		"ordinary":     {ordinary, false, true},
		"mark removed": {append([]byte{ordinary[0]}, golden[1:]...), false, false},
		"mark added":   {append([]byte{golden[0]}, ordinary[1:]...), true, false},
	} {
		blob, err := crypto.ParseBlob(tt.raw)
		if err != nil || blob.BuiltIn() != tt.builtIn {
			t.Fatalf("%s: BuiltIn is %v, %v", name, blob.BuiltIn(), err)
		}
		if got, err := m.Decrypt(nil, context, blob); (err == nil && string(got) == "value") != tt.open {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
