// Package canary lets tests find leaked secrets, in any encoding that a program might have used. It
// is not part of the product.
//
// A test plants unique secrets, runs the product, and searches its output. Trust: only the
// encodings in Forms are found, so an empty result proves nothing about others.
package canary

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// minSecret is the length below which a secret's forms could occur by chance, in
// bytes.
const minSecret = 12

// A Canary is a secret with a name for messages.
type Canary struct {
	Name   string
	Secret []byte
}

// A Finding is an occurrence of a secret.
type Finding struct {
	Where  string // the file, or what the text was called
	Offset int    // in bytes
	Canary string // the name
	Form   string
}

// String says it in one line, without the secret.
func (f Finding) String() string {
	return fmt.Sprintf("%s: %s at byte %d, %s", f.Where, f.Canary, f.Offset, f.Form)
}

// A form is one way to write a secret.
type form struct {
	name  string
	write func(secret []byte) []byte
}

// forms are the ways in which a secret may have been written down.
var forms = []form{
	{"raw", func(s []byte) []byte { return s }},
	{"base64, phase 0", inBase64(base64.RawStdEncoding, 0)},
	{"base64, phase 1", inBase64(base64.RawStdEncoding, 1)},
	{"base64, phase 2", inBase64(base64.RawStdEncoding, 2)},
	{"base64url, phase 0", inBase64(base64.RawURLEncoding, 0)},
	{"base64url, phase 1", inBase64(base64.RawURLEncoding, 1)},
	{"base64url, phase 2", inBase64(base64.RawURLEncoding, 2)},
	{"hex", func(s []byte) []byte { return hex.AppendEncode(nil, s) }},
	{"HEX", func(s []byte) []byte { return bytes.ToUpper(hex.AppendEncode(nil, s)) }},
	{"JSON", inJSON(true)},
	{"JSON without HTML escapes", inJSON(false)},
	{"JSON in ASCII", func(s []byte) []byte { return inner(strconv.QuoteToASCII(string(s))) }},
	{"Go string", func(s []byte) []byte { return inner(strconv.Quote(string(s))) }},
	{"Go byte list", func(s []byte) []byte { return inner(fmt.Sprint(s)) }},
	{"URL query", func(s []byte) []byte { return []byte(url.QueryEscape(string(s))) }},
	{"URL path", func(s []byte) []byte { return []byte(url.PathEscape(string(s))) }},
}

// inner cuts the first and the last byte off: quotes or brackets.
func inner(s string) []byte { return []byte(s[1 : len(s)-1]) }

// inBase64 returns the base64 characters that depend only on the secret, when it is preceded by
// phase other bytes (modulo three).
func inBase64(encoding *base64.Encoding, phase int) func([]byte) []byte {
	first := []int{0, 2, 3}[phase] // characters that share bits with what is before
	return func(secret []byte) []byte {
		text := encoding.AppendEncode(nil, append(make([]byte, phase), secret...))
		return text[first : (phase+len(secret))*8/6]
	}
}

func inJSON(html bool) func([]byte) []byte {
	return func(secret []byte) []byte {
		var b bytes.Buffer
		e := json.NewEncoder(&b)
		e.SetEscapeHTML(html)
		_ = e.Encode(string(secret)) // of a string into memory: cannot fail
		return inner(string(bytes.TrimSuffix(b.Bytes(), []byte("\n"))))
	}
}

// Forms returns the secret in every form, by the form's name. It panics when the
// secret has less than 12 bytes.
func Forms(secret []byte) map[string][]byte {
	if len(secret) < minSecret {
		panic("kmsd: a canary is too short")
	}
	out := make(map[string][]byte, len(forms))
	for _, f := range forms {
		out[f.name] = f.write(secret)
	}
	return out
}

// Search returns where text, called where, has one of the canaries: at most once
// for each form.
func Search(where string, text []byte, canaries ...Canary) []Finding {
	return search(where, text, patternsOf(canaries))
}

// A pattern is one form of one canary.
type pattern struct {
	canary, form string
	text         []byte
}

func patternsOf(canaries []Canary) (patterns []pattern) {
	for _, c := range canaries {
		all := Forms(c.Secret)
		for _, f := range forms { // in their order
			patterns = append(patterns, pattern{c.Name, f.name, all[f.name]})
		}
	}
	return patterns
}

func search(where string, text []byte, patterns []pattern) (found []Finding) {
	used := usedLength(text)
	words := sampleWords(text[:min(len(text), used+minSecret)])
	for _, p := range patterns {
		if !words.mayContain(p.text) {
			continue
		}
		// A pattern that ends in zeros can reach into the unused part.
		end := min(len(text), used+len(p.text))
		if at := bytes.Index(text[:end], p.text); at >= 0 {
			found = append(found, Finding{where, at, p.canary, p.form})
		}
	}
	return found
}

// usedLength returns a length beyond which text has only zeros. A node preallocates files of many
// megabytes, and searching them for every pattern would take seconds.
func usedLength(text []byte) int {
	var zeros [4096]byte
	for bytes.HasSuffix(text, zeros[:]) {
		text = text[:len(text)-len(zeros)]
	}
	return len(text)
}

// SearchFiles searches the name and the content of every file below dir for which
// choose reports true; choose gets the path. It also looks inside .gz and .zst files. It
// returns the findings and how many files it has read.
func SearchFiles(dir string, choose func(path string) bool, canaries ...Canary) (found []Finding, files int, err error) {
	patterns := patternsOf(canaries)
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !choose(path) {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		files++
		found = append(found, search("the decompressed "+path, decompress(path, text), patterns)...)
		found = slices.Concat(found, search("the name of "+path, []byte(path), patterns), search(path, text, patterns))
		return nil
	})
	return found, files, err
}
