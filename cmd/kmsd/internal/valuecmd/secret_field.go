package valuecmd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/jsonobject"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// fieldFlags make kmsd secret put change single fields of a JSON object.
type fieldFlags struct {
	Field       []string `sep:"none" placeholder:"NAME" help:"Store the value in this field of a JSON object, and keep the other fields. Can be repeated with --from."`
	From        *string  `xor:"source" placeholder:"SECRET" help:"Copy each --field from this secret, in one version."`
	FromVersion *string  `placeholder:"ID" help:"With --from: the version or label to copy from. Default: the current one."`
	Generate    bool     `xor:"source" help:"With --field: store 32 random letters and digits, without printing them."`
	RemoveField []string `sep:"none" placeholder:"NAME" help:"Remove this field, and keep the other fields. Can be repeated."`
}

// A fieldEdit sets some fields, and removes others.
type fieldEdit struct {
	set    map[string]string
	remove []string
	// asJSON has the JSON of those fields in set that keep another field's type. For the others, encode chooses one.
	asJSON map[string]string
}

func (c *secretPut) putFields(ctx context.Context, std *cli.Streams, client *kmsclient.Client) error {
	if err := c.checkFieldFlags(); err != nil {
		return err
	}
	edit, err := c.readEdit(ctx, std, client)
	if err != nil {
		return err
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
	return c.reportEdit(std, edit, base, version)
}

func (c *common) reportEdit(std *cli.Streams, edit fieldEdit, base, version stored) error {
	if version.Version == base.Version {
		return c.Report(std, version, "%s already has this value, as version %s.", version.Name, version.Version)
	}
	return c.Report(std, version, "Stored %s as version %s: %s.", version.Name, version.Version, edit.describe(base, version))
}

func (c *secretPut) checkFieldFlags() error {
	switch {
	case c.EnvFile != nil:
		return cli.Usagef("--env-file replaces all fields, so it cannot be used with --field or --remove-field")
	case len(c.Field) == 0 && c.From != nil:
		return cli.Usagef("name each field to copy with --field.\nTo see which differ: %s", safetext.NewCommand("kmsd secret diff", *c.From, c.Name))
	case len(c.Field) == 0 && (c.Generate || c.File != nil):
		return cli.Usagef("name the field for the value with --field")
	case slices.Contains(c.Field, "") || slices.Contains(c.RemoveField, ""):
		return cli.Usagef("the name of a field is empty")
	case len(c.Field) > 1 && c.From == nil:
		return cli.Usagef("--field can be repeated only with --from, because there is one value.\nTo change several fields: %s", secretCommand("edit", c.Name))
	}
	for _, name := range c.Field {
		if strings.Contains(name, "=") {
			return cli.Usagef("--field takes only a name: pipe the value in, so that it stays out of your shell's history")
		}
	}
	if len(within(slices.Clone(c.Field), c.RemoveField)) > 0 {
		return cli.Usagef("--field and --remove-field name the same field")
	}
	return nil
}

// readEdit returns the edit that the flags ask for.
func (c *secretPut) readEdit(ctx context.Context, std *cli.Streams, client *kmsclient.Client) (fieldEdit, error) {
	if c.From != nil {
		return c.copyFields(ctx, std, client)
	}
	edit := fieldEdit{remove: c.RemoveField}
	if len(c.Field) > 0 {
		value, err := c.fieldValue(ctx, std, client)
		if err != nil {
			return fieldEdit{}, err
		}
		edit.set = map[string]string{c.Field[0]: value}
		c.warnIfRunRefuses(std, c.Field[0], value)
	}
	return edit, nil
}

// copyFields reads all fields from one version of --from. They keep their JSON types.
func (c *secretPut) copyFields(ctx context.Context, std *cli.Streams, client *kmsclient.Client) (fieldEdit, error) {
	source, err := getSecret(ctx, client, *c.From, c.FromVersion)
	if err != nil {
		return fieldEdit{}, err
	}
	object, err := source.object()
	if err != nil {
		return fieldEdit{}, err
	}
	members := map[string]string{}
	for _, m := range object.Members {
		members[m.Name] = m.Value
	}
	edit := fieldEdit{set: map[string]string{}, remove: c.RemoveField, asJSON: members}
	texts := fieldTexts(source)
	for _, name := range c.Field {
		edit.set[name] = members[name]
		if edit.set[name] == "" {
			return fieldEdit{}, fmt.Errorf("nothing was changed: the secret %q has no field %q", source.Name, name)
		}
		c.warnIfRunRefuses(std, name, texts[name])
	}
	return edit, nil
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

func (e fieldEdit) setNames() []string { return slices.Sorted(maps.Keys(e.set)) }

func (e fieldEdit) names() []string { return append(e.setNames(), e.remove...) }

// apply returns the value after the edit. A secret without a version has no fields.
func (e fieldEdit) apply(v stored) ([]byte, error) {
	if v.Version == "" {
		v.data = []byte("{}")
	}
	object, err := v.object()
	if err != nil {
		return nil, err
	}
	// Object's methods would each search all members.
	removed := setOf(e.remove)
	object.Members = slices.DeleteFunc(object.Members, func(m jsonobject.Member) bool { return removed[m.Name] })
	added := maps.Clone(e.set)
	for i, m := range object.Members {
		if _, isSet := e.set[m.Name]; isSet {
			object.Members[i].Value = e.encode(m.Name, m.Value)
			delete(added, m.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(added)) {
		var one jsonobject.Object
		one.Set(name, e.encode(name, ""))
		object.Members = append(object.Members, one.Members...)
	}
	text := object.Text()
	if len(text) > maxSecret {
		return nil, cli.Usagef("the secret would have %d bytes, and can hold %d", len(text), maxSecret)
	}
	return []byte(text), nil
}

// describe says what the edit has done, so that a misspelled name shows as an added field.
func (e fieldEdit) describe(base, written stored) string {
	d := compareSecrets(base, written)
	var parts []string
	mention := func(verb string, names []string) {
		if len(names) > 0 {
			parts = append(parts, verb+" "+theFields(names, base, written))
		}
	}
	mention("changed", d.Changed)
	mention("added", d.Added)
	mention("kept", without(e.setNames(), d.names()))
	if len(e.remove) > 0 {
		parts = append(parts, "removed "+quoteFields(e.remove, base))
	}
	return strings.Join(parts, " and ")
}

// checkRemovals refuses a misspelled name, which would leave the intended field in place.
func (e fieldEdit) checkRemovals(v stored) error {
	fields := typedFields(v)
	for _, name := range e.remove {
		if _, exists := fields[name]; exists {
			continue
		}
		if _, err := v.field(name); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	return nil
}

// touched returns those of the edit's fields in which two versions differ.
func (e fieldEdit) touched(a, b stored) []string {
	return within(compareSecrets(a, b).names(), e.names())
}

// conflicts returns the fields in which the edit would undo a change that was made since the version seen.
// Making the same change is no conflict.
func (e fieldEdit) conflicts(seen, current stored) []string {
	names := e.touched(seen, current)
	if len(names) == 0 {
		return nil
	}
	value, err := e.apply(current)
	if err != nil {
		return names
	}
	return within(names, e.touched(current, stored{data: value}))
}

func setOf(names []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		set[name] = true
	}
	return set
}

// within and without filter names in place, and keep their order.
func within(names, others []string) []string {
	set := setOf(others)
	return slices.DeleteFunc(names, func(name string) bool { return !set[name] })
}

func without(names, others []string) []string {
	set := setOf(others)
	return slices.DeleteFunc(names, func(name string) bool { return set[name] })
}

// encode returns a field's new value as a JSON string, unless it is a number, Boolean, array or object
// like the old one. So a port stays a number, and a password of digits stays a string.
func (e fieldEdit) encode(name, old string) string {
	if text, ok := e.asJSON[name]; ok {
		return text
	}
	value := e.set[name]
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
