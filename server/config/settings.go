package config

import (
	"reflect"
	"slices"
	"strings"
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
