// Package keyfile reads keys and signatures as OpenSSL, OpenSSH and the AWS CLI write them. An error names
// the form that was found, and ends with a command that converts it, if there is one.
//
// Trust: whoever controls a file chooses the key. Certificates are only containers here, and are not
// validated. Errors never quote key material.
package keyfile

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"regexp"
	"strings"

	"github.com/kmsd/kmsd/internal/text/textfile"
)

// Decodings returns all that a file may stand for: its bytes, its text as hex or any base64, and a value in
// the output of the AWS CLI or OpenSSL. label is a pattern for that value's name.
func Decodings(data []byte, label string) [][]byte {
	text := strings.TrimSpace(textfile.Decode(data))
	values := []string{strings.Trim(strings.Join(strings.Fields(text), ""), `".`)} // --query prints a JSON string, or YAML that ends in dots
	for _, pattern := range []string{
		`\b(?:` + label + `)"?\s*[:|=]\s*["']?([\w+/=-]+)`, // JSON, YAML or a table
		`^\S+\(.*\)= ([[:xdigit:]:]+)$`,                    // openssl dgst -hex
		`^([[:xdigit:]]+) \*.*$`,                           // openssl dgst -hex -r
	} {
		if matches := regexp.MustCompile(pattern).FindAllStringSubmatch(text, 2); len(matches) == 1 {
			values = append(values, matches[0][1])
		}
	}
	if strings.Contains(text, "\t") && strings.Count(text, "arn:") == 1 { // --output text
		for column := range strings.FieldsSeq(text) {
			if _, err := hex.DecodeString(column); err != nil { // a KeyMaterialId looks like a key in hex
				values = append(values, column)
			}
		}
	}
	found := [][]byte{data}
	for _, value := range values {
		if decoded, err := hex.DecodeString(strings.ReplaceAll(value, ":", "")); err == nil {
			found = append(found, decoded)
		}
		if decoded, err := base64.StdEncoding.DecodeString(value); err == nil {
			found = append(found, decoded)
		}
	}
	return append(found, looseBase64(values)...)
}

// looseBase64 decodes the values that are URL-safe or lack their padding, as in JWTs and JWKs.
func looseBase64(values []string) (found [][]byte) {
	for _, value := range values {
		_, notStandard := base64.StdEncoding.DecodeString(value)
		_, notHex := hex.DecodeString(value)
		for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			decoded, err := encoding.Strict().DecodeString(strings.TrimRight(value, "="))
			if err == nil && notStandard != nil && notHex != nil {
				found = append(found, decoded)
				break
			}
		}
	}
	return found
}

// blocksOf returns a file's PEM blocks, and its other decodings as blocks without a type.
func blocksOf(data []byte, label string) (blocks []*pem.Block) {
	for _, decoded := range Decodings(data, label) {
		blocks = append(blocks, &pem.Block{Bytes: decoded})
		for block, rest := pem.Decode(textfile.PEM(decoded)); block != nil; block, rest = pem.Decode(rest) {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// needsConversion refuses a form that the command turns from FILE into a readable NEWFILE.
func needsConversion(form, command string) error {
	return fmt.Errorf("it is %s\nConvert it: %s", form, command)
}

// whyNoKey explains a PEM file without a key. It returns ErrNoKey for other files.
func whyNoKey(data []byte) error {
	if err := textfile.CheckEncoding(data); err != nil {
		return fmt.Errorf("%w: %w", ErrNoKey, err)
	}
	begin := regexp.MustCompile(`-----BEGIN ([A-Z0-9 .-]{1,40}?)-----`).FindSubmatch(textfile.PEM(data))
	if begin == nil {
		return ErrNoKey
	}
	if err := textfile.WhyNoPEM(data); err != nil {
		return err
	}
	return fmt.Errorf("it is PEM of type %s, and has no usable key", begin[1])
}
