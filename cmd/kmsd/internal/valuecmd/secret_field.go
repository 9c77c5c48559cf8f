package valuecmd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/jsonobject"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// fieldFlags make kmsd secret put change single fields of a JSON object.
type fieldFlags struct {
	Field       []string `sep:"none" placeholder:"NAME" help:"Store the value in this field of a JSON object, and keep the other fields."`
	Generate    bool     `xor:"source" help:"With --field: store 32 random letters and digits, without printing them."`
	RemoveField []string `sep:"none" placeholder:"NAME" help:"Remove this field, and keep the other fields. Can be repeated."`
}

// A fieldEdit sets at most one field, and removes others.
type fieldEdit struct {
	name, value string
	remove      []string
}

func (c *secretPut) putFields(ctx context.Context, std *cli.Streams, client *kmsclient.Client) error {
	if err := c.checkFieldFlags(); err != nil {
		return err
	}
	edit := fieldEdit{remove: c.RemoveField}
	if len(c.Field) > 0 {
		value, err := c.fieldValue(ctx, std, client)
		if err != nil {
			return err
		}
		edit.name = c.Field[0]
		edit.value = value
		c.warnIfRunRefuses(std, edit.name, edit.value)
	}
	if c.New {
		value, err := edit.apply(stored{})
		if err != nil {
			return err
		}
		return c.putNew(ctx, std, client, value)
	}
	w := &fieldWriter{std: std, client: client, name: c.Name, key: c.Key, edit: edit}
	base, version, err := w.write(ctx)
	if err != nil {
		return err
	}
	if version.Version == base.Version {
		return c.Report(std, version, "%s already has this value, as version %s.", version.Name, version.Version)
	}
	return c.Report(std, version, "Stored %s as version %s: %s.", version.Name, version.Version, edit.describe(base, version))
}

func (c *secretPut) checkFieldFlags() error {
	switch {
	case c.EnvFile != nil:
		return cli.Usagef("--env-file replaces all fields, so it cannot be used with --field or --remove-field")
	case len(c.Field) == 0 && (c.Generate || c.File != nil):
		return cli.Usagef("name the field for the value with --field")
	case slices.Contains(c.Field, "") || slices.Contains(c.RemoveField, ""):
		return cli.Usagef("the name of a field is empty")
	case len(c.Field) == 0:
		return nil
	case len(c.Field) > 1:
		return cli.Usagef("--field can be given once, because there is one value")
	case strings.Contains(c.Field[0], "="):
		return cli.Usagef("--field takes only a name: pipe the value in, so that it stays out of your shell's history")
	case slices.Contains(c.RemoveField, c.Field[0]):
		return cli.Usagef("--field and --remove-field name the same field")
	}
	return nil
}

func (c *secretPut) fieldValue(ctx context.Context, std *cli.Streams, client *kmsclient.Client) (string, error) {
	if c.Generate {
		return (rand.Text() + rand.Text())[:passwordLength], nil // 160 bits
	}
	data, err := c.read(ctx, std, maxSecret)
	if err != nil {
		return "", err
	}
	if !utf8.Valid(data) || slices.Contains(data, 0) {
		return "", cli.Usagef("a field holds UTF-8 text, and this value is binary or in another encoding, such as UTF-16: convert it, or use base64")
	}
	text := textfile.Decode(data)
	return text, c.checkEnd(std, []byte(text), func() ([]byte, error) {
		current, err := getSecret(ctx, client, c.Name, nil)
		return []byte(fieldTexts(current)[c.Field[0]]), err
	})
}

// apply returns the value after the edit. A secret without a version has no fields.
func (e fieldEdit) apply(v stored) ([]byte, error) {
	if v.Version == "" {
		v.data = []byte("{}")
	}
	object, err := v.object()
	if err != nil {
		return nil, err
	}
	for _, name := range e.remove {
		object.Remove(name)
	}
	if e.name != "" {
		object.Set(e.name, encodeLike(object.Get(e.name), e.value))
	}
	text := object.Text()
	if len(text) > maxSecret {
		return nil, cli.Usagef("the secret would have %d bytes, and can hold %d", len(text), maxSecret)
	}
	return []byte(text), nil
}

// describe says what the edit has done, so that a misspelled name shows as an added field.
func (e fieldEdit) describe(base, written stored) string {
	var parts []string
	if e.name != "" {
		verb := "kept"
		old, existed := typedFields(base)[e.name]
		if !existed {
			verb = "added"
		} else if !reflect.DeepEqual(old, typedFields(written)[e.name]) {
			verb = "changed"
		}
		parts = append(parts, fmt.Sprintf("%s the field %.64q", verb, e.name))
	}
	if len(e.remove) > 0 {
		parts = append(parts, "removed "+quoteNames(e.remove))
	}
	return strings.Join(parts, " and ")
}

// checkRemovals refuses a misspelled name, which would leave the intended field in place.
func (e fieldEdit) checkRemovals(v stored) error {
	for _, name := range e.remove {
		if _, err := v.field(name); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	return nil
}

// touches reports whether two versions differ in one of the edit's fields.
func (e fieldEdit) touches(a, b stored) bool {
	return slices.ContainsFunc(compareSecrets(a, b).names(), func(name string) bool {
		return name == e.name || slices.Contains(e.remove, name)
	})
}

// encodeLike returns a field's value as a JSON string, unless it is a number, Boolean, array or object
// like the old one. So a port stays a number, and a password of digits stays a string.
func encodeLike(old, value string) string {
	before := decodeJSON(old)
	_, wasString := before.(string)
	if before != nil && !wasString && reflect.TypeOf(before) == reflect.TypeOf(decodeJSON(value)) {
		return strings.TrimSpace(value)
	}
	return jsonobject.Quote(value)
}

// decodeJSON keeps the digits of numbers. It returns nil for invalid text.
func decodeJSON(text string) (value any) {
	if json.Valid([]byte(text)) {
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		_ = decoder.Decode(&value) // it is valid
	}
	return value
}
