package config

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Setting describes one field of Config, with its names as a key, a flag and an environment variable.
type Setting struct {
	Key  string // in the file: "cluster.listen"
	Flag string // without leading dashes: "cluster-listen"
	Env  string
	// Index is the field's index sequence in Config, for reflect.Value.FieldByIndex.
	Index []int
	Tag   reflect.StructTag
	Type  reflect.Type
}

// Settings lists all settings in the order of Config's fields. The names follow
// kong's rules.
func Settings() []Setting {
	return appendSettings(nil, reflect.TypeFor[Config](), Setting{})
}

func appendSettings(list []Setting, t reflect.Type, parent Setting) []Setting {
	for i := range t.NumField() {
		f := t.Field(i)
		if !f.IsExported() {
			continue
		}
		s := Setting{
			Index: append(slices.Clone(parent.Index), i), Tag: f.Tag, Type: f.Type,
			Key: parent.Key, Flag: parent.Flag, Env: parent.Env,
		}
		if prefix, ok := f.Tag.Lookup("prefix"); ok {
			s.Flag += prefix
			s.Key += strings.TrimSuffix(prefix, "-") + "."
			s.Env += f.Tag.Get("envprefix")
			list = appendSettings(list, f.Type, s)
			continue
		}
		name := kebab(f.Name)
		s.Key, s.Flag, s.Env = s.Key+name, s.Flag+name, s.Env+f.Tag.Get("env")
		list = append(list, s)
	}
	return list
}

// kebab converts a field name to a flag name, as kong does.
func kebab(name string) string {
	var b strings.Builder
	for i, r := range name {
		if i > 0 && 'A' <= r && r <= 'Z' {
			b.WriteByte('-')
		}
		b.WriteRune(r)
	}
	return strings.ToLower(b.String())
}

// ReadFile reads a YAML file and returns its values by flag. It refuses unknown keys,
// settings without a value and repeated keys. A section may be empty.
func ReadFile(path string) (map[string]any, error) {
	tree, err := ReadYAML(path)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("reading the configuration: %w: use sudo, or give this user access", err)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the configuration: %w", err)
	}
	known := map[string]Setting{}
	for _, s := range Settings() {
		known[s.Key] = s
	}
	values := map[string]any{}
	if err := flatten(values, known, "", tree); err != nil {
		return nil, fmt.Errorf("reading the configuration %s: %w", path, err)
	}
	return values, nil
}

// flatten puts the leaves of the file's tree into values, by flag.
func flatten(values map[string]any, known map[string]Setting, prefix string, tree map[string]any) error {
	for name := range tree {
		if !settingName().MatchString(name) { // do not quote it: it may be part of a value, such as a password
			return fmt.Errorf("a key %s is not a valid setting name: put a space after each colon, and put values in quotes", sectionOf(prefix))
		}
	}
	for name, value := range tree {
		key := prefix + name
		if below, ok := value.(map[string]any); (ok || value == nil) && isSection(known, key) {
			if err := flatten(values, known, key+".", below); err != nil {
				return err
			}
			continue
		}
		s, ok := known[key]
		if !ok {
			return fmt.Errorf("there is no setting %q", key)
		}
		leaf, ok := fileValue(value, s.Type)
		if !ok {
			return fmt.Errorf("the value of %s has the wrong type", key)
		}
		values[s.Flag] = leaf
	}
	return nil
}

// settingName matches the keys that an error may quote.
var settingName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\d_.-]{1,64}$`) })

func sectionOf(prefix string) string {
	if prefix == "" {
		return "at the top level"
	}
	return "in " + strings.TrimSuffix(prefix, ".")
}

func isSection(known map[string]Setting, key string) bool {
	for k := range known {
		if strings.HasPrefix(k, key+".") {
			return true
		}
	}
	return false
}

// fileValue converts a scalar or a list of scalars to the types that kong parses: a string or a
// list of strings.
func fileValue(value any, kind reflect.Type) (any, bool) {
	list, isList := value.([]any)
	if kind.Kind() != reflect.Slice {
		return scalar(value)
	}
	if !isList {
		list = []any{value}
	}
	out := make([]any, len(list))
	for i, element := range list {
		text, ok := scalar(element)
		if !ok {
			return nil, false
		}
		out[i] = text
	}
	return out, true
}

func scalar(value any) (string, bool) {
	switch value.(type) {
	case string, bool, int64, uint64, float64:
		return fmt.Sprint(value), true
	}
	return "", false
}
