package rows

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/crypto"
)

var (
	errDoubledBackslashes = errors.New("its backslashes are doubled or its bytes escaped: export with psql -At instead of COPY TO, and with bytea_output=hex, or with mysql --raw")
	errURLSafe            = errors.New("the column has URL-safe base64: translate - and _ to + and / in the export, and back in the update")
)

// An encoding is the way in which a row spells its ciphertext. The zero value is base64.
type encoding struct {
	hex, upperCase bool
	postgres       bool // it begins with \x
	maybeURLSafe   bool // it is base64 without the characters in which the two alphabets differ
}

// decode reads a ciphertext. Hex is often valid base64 too, so it is tried first. The reverse does not
// occur: in base64, the ciphertexts of kmsd and AWS begin with AQ.
func decode(text string) (ciphertext []byte, e encoding, err error) {
	digits, postgres := strings.CutPrefix(text, `\x`)
	digits = strings.TrimRight(digits, "\r\n")
	if postgres || isHex(digits) {
		e = encoding{hex: true, postgres: postgres, upperCase: strings.ContainsAny(digits, "ABCDEF")}
		ciphertext, err = hex.DecodeString(digits)
	} else {
		e.maybeURLSafe = !strings.ContainsAny(text, "+/")
		ciphertext, err = base64.StdEncoding.DecodeString(text) // it skips line breaks
	}
	switch {
	case strings.HasPrefix(text, "0x") && isHex(digits[2:]):
		err = errors.New("the ciphertext begins with 0x: export the hex digits alone")
	case err != nil:
		err = whyUndecodable(text, e)
	case len(ciphertext) > crypto.MaxBlob:
		err = fmt.Errorf("the ciphertext is longer than KMS's %d bytes: export only the encrypted data key", crypto.MaxBlob)
	case len(ciphertext) > 0 && !slices.ContainsFunc(ciphertext, isBinary):
		err = errors.New("the ciphertext decodes to text, so it is encoded twice or not encrypted: export a text column as it is")
	}
	return ciphertext, e, err
}

func isHex(text string) bool { return strings.TrimLeft(text, "0123456789abcdefABCDEF") == "" }

func isBinary(b byte) bool { return b > '~' || (b < ' ' && b != '\n' && b != '\r') }

func whyUndecodable(text string, e encoding) error {
	_, urlErr := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "=\r\n"))
	switch {
	case e.hex:
		return errors.New("the ciphertext's hex is truncated or damaged")
	case strings.Contains(text, `\`):
		return errDoubledBackslashes
	case strings.HasPrefix(text, "vault:"):
		return errors.New("the ciphertext is from Vault Transit: the application must read the row and save it again")
	case urlErr == nil && strings.HasPrefix(text, "AQ") && strings.ContainsAny(text, "-_"):
		return errURLSafe
	}
	return errors.New("the ciphertext is neither hex nor base64 with padding, or it is wrapped in the application's own format")
}

// encode returns a ciphertext as the content of a JSON string.
func (e encoding) encode(ciphertext []byte) string {
	if !e.hex {
		return base64.StdEncoding.EncodeToString(ciphertext)
	}
	text := hex.EncodeToString(ciphertext)
	if e.upperCase {
		text = strings.ToUpper(text)
	}
	if e.postgres {
		text = `\\x` + text
	}
	return text
}
