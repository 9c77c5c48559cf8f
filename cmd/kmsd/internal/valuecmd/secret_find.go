package valuecmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/jsonobject"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

type secretFind struct {
	Prefix string  `arg:"" optional:"" help:"Only secrets whose names begin with this. With --value, it must end in a slash."`
	Value  bool    `help:"Find the value from standard input or a hidden prompt, without the white space around it."`
	File   *string `placeholder:"FILE" help:"Find the value in this file."`
	Field  *string `placeholder:"NAME" help:"Find this field, or the value only in this field."`
	common

	spellings []string // of the value, or nil
	// unreadable is set if the value seems to be text in an encoding that secrets are unlikely to have.
	unreadable error
}

// A match has no field if the value is elsewhere in the secret, or if the field's name would reveal it.
type match struct {
	stored
	Field string `json:"field,omitempty"`
}

var errValueAsPrefix = cli.Usagef("nothing was searched, because the prefix may be the value: --value takes no argument, and a prefix must end in a slash.\n" +
	"If it is the value, leave it out of the command, and remove it from your shell's history")

// Run succeeds if it has read every secret, whether or not it has found anything.
func (c *secretFind) Run(ctx context.Context, std *cli.Streams) error {
	hasValue := c.Value || c.File != nil
	if !hasValue && c.Field == nil {
		return cli.Usagef("say what to find: pass --value or --field NAME")
	}
	if c.Value && c.Prefix != "" && !strings.HasSuffix(c.Prefix, "/") { // the audit log would record it
		return errValueAsPrefix
	}
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	if hasValue {
		value, err := (&valueSource{File: c.File}).read(ctx, std, maxSecret+len("\r\n"))
		if err != nil {
			return err
		}
		if c.setValue(value); slices.Contains(c.spellings, c.Prefix) {
			return errValueAsPrefix
		}
	}
	s := newScan(std, client)
	secrets, err := s.list(ctx, c.Prefix)
	if err != nil {
		return err
	}
	if len(secrets) == 0 {
		return refusedf("no secret has this prefix, so nothing was searched\nTo check the prefix and the Region: kmsd secret list")
	}
	var groups [][]listedSecret
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		groups = append(groups, []listedSecret{secrets[name]})
	}
	searched, err := scanEach(ctx, s, groups, func(values []stored) []match { return c.matches(values[0]) })
	if err != nil {
		return err
	}
	matches := append([]match{}, slices.Concat(searched...)...)
	missed, incomplete := s.outcome("searched")
	out := input{"matches": matches, "searched": len(searched), "missed": missed}
	if len(matches) == 0 && c.unreadable != nil && incomplete == nil {
		return cli.Usagef("no secret has exactly these bytes. If the value is text, one may have it in another encoding.\nThe value: %w", c.unreadable)
	}
	if len(matches) == 0 {
		return cmp.Or(c.Report(std, out, "Not found in %s.", plural.Counted(len(searched), "secret")), incomplete)
	}
	rows := [][]string{{"SECRET", "FIELD"}}
	for _, m := range matches {
		rows = append(rows, []string{m.Name, cmp.Or(m.Field, "-")})
	}
	return cmp.Or(c.List(std, out, rows), incomplete)
}

// setValue trims the value. That only widens the search, which is for a part of a secret.
func (c *secretFind) setValue(value []byte) {
	// A byte-order mark shows text, such as PowerShell's UTF-16, or is the chance beginning of a binary value.
	text, err := textfile.Text(value)
	c.spellings = spellings(cmp.Or(strings.TrimSpace(string(value)), string(value)))
	if text = strings.TrimSpace(text); text != "" && text != c.spellings[0] {
		c.spellings = append(c.spellings, spellings(text)...)
	}
	isBinary := bytes.ContainsFunc(value, func(r rune) bool { return r != 0 && r < ' ' && !unicode.IsSpace(r) })
	if !isBinary || textfile.CheckEncoding(value) != nil {
		c.unreadable = err
	}
}

func (c *secretFind) matches(v stored) (found []match) {
	raw, text := string(v.data), textfile.Decode(v.data)
	v.data = nil // a match outlives its batch
	if object, ok := jsonobject.Parse(text); ok {
		for _, m := range object.Members {
			isWanted := c.Field == nil || m.Name == *c.Field
			if !isWanted || (c.spellings != nil && !c.occursIn(m.Value)) {
				continue
			}
			if c.Field == nil && c.occursIn(m.Name) {
				m.Name = ""
			}
			found = append(found, match{v, strings.Clone(m.Name)})
		}
	}
	if found == nil && c.Field == nil && (c.occursIn(text) || (raw != text && c.occursIn(raw))) {
		return []match{{stored: v}}
	}
	return found
}

func (c *secretFind) occursIn(text string) bool {
	return slices.ContainsFunc(spellings(text), func(decoded string) bool {
		return slices.ContainsFunc(c.spellings, func(value string) bool { return strings.Contains(decoded, value) })
	})
}

var (
	jsonEscape = lazyre.New(`\\(u[dD][89abAB][[:xdigit:]]{2}\\u[[:xdigit:]]{4}|u[[:xdigit:]]{4}|["\\/bfnrt])`)
	urlEscape  = lazyre.New(`%[[:xdigit:]]{2}`)
)

// decoders undo the ways in which a value is written inside another. JSON comes twice, because a field can hold a
// JSON document. Each leaves malformed escapes as they are, so that one of them cannot hide the rest of a text.
var decoders = []func(string) string{
	unescapeJSON, unescapeJSON, strings.NewReplacer("\r\n", "\n").Replace, strings.NewReplacer("+", " ").Replace, unescapeURL,
}

// spellings returns a text, and what each combination of decoders makes of it.
func spellings(text string) []string {
	all := []string{text}
	for _, decode := range decoders {
		for _, known := range all {
			if decoded := decode(known); !slices.Contains(all, decoded) {
				all = append(all, decoded)
			}
		}
	}
	return all
}

func unescapeJSON(text string) string {
	return jsonEscape.ReplaceAllStringFunc(text, func(escape string) (character string) {
		_ = json.Unmarshal([]byte(`"`+escape+`"`), &character) // it is valid
		return character
	})
}

func unescapeURL(text string) string {
	return urlEscape.ReplaceAllStringFunc(text, func(escape string) string {
		character, _ := url.PathUnescape(escape) // it is valid
		return character
	})
}
