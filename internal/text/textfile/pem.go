package textfile

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// PEM normalizes a PEM file for Go's parsers: UTF-8 without a byte-order mark, and no spaces around
// lines. The result is a copy, so if the file has a secret, the caller must wipe both.
func PEM(data []byte) []byte {
	text := bytes.TrimPrefix(data, []byte(bom))
	if bytes.IndexByte(data, 0) >= 0 && !isDER(data) {
		text = []byte(Decode(data))
	}
	out := make([]byte, 0, len(text)+1)
	for line := range bytes.Lines(text) {
		out = append(append(out, bytes.TrimSpace(line)...), '\n')
	}
	return out
}

// isDER reports whether data begins like a certificate, a key or a PKCS #12 file in binary
// form: with a sequence of more than 127 bytes (X.690, sections 8.1.3 and 8.9).
func isDER(data []byte) bool { return len(data) > 1 && data[0] == 0x30 && data[1] > 0x80 }

// WhyNoPEM explains why a file could not be parsed as PEM, and how to fix it. It never quotes the
// file. It returns nil if it finds no cause.
func WhyNoPEM(data []byte) error {
	text := PEM(data)
	defer clear(text)
	switch {
	case CheckEncoding(data) != nil:
		return errUnmarked
	case isDER(data):
		return errors.New("it is binary, and PEM is needed: convert it with openssl x509, openssl pkey or openssl pkcs12")
	case bytes.Contains(text, []byte("-----BEGIN ENCRYPTED ")), bytes.Contains(text, []byte("Proc-Type: 4,ENCRYPTED")): // PKCS #8; RFC 1421
		return errors.New("its key is encrypted: decrypt it with openssl pkey -in FILE -out NEWFILE")
	case !bytes.Contains(text, []byte("-----BEGIN ")):
		return errors.New("no line begins with -----BEGIN: it is not a PEM file")
	}
	if block, _ := pem.Decode(text); block != nil {
		clear(block.Bytes)
		return nil
	}
	return brokenPEM(text)
}

// brokenPEM reports the first invalid line inside a block.
func brokenPEM(text []byte) error {
	const base64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="
	var inside bool
	var number int
	for line := range bytes.Lines(text) {
		number++
		line = bytes.TrimSuffix(line, []byte("\n"))
		switch {
		case bytes.HasPrefix(line, []byte("-----BEGIN ")):
			inside = true
		case bytes.HasPrefix(line, []byte("-----END ")):
			inside = false
		case inside && !bytes.Contains(line, []byte(": ")) && strings.Trim(string(line), base64) != "":
			return fmt.Errorf("line %d has a character that is not valid in base64: copy the file again", number)
		}
	}
	return errors.New("it is truncated or damaged between -----BEGIN and -----END: copy the file again")
}
