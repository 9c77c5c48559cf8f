package config

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// A File is the content of a configuration file.
type File struct {
	Values map[string]FileValue // by flag
	// Warnings name the parts of the file that are ignored.
	Warnings []string
}

// A FileValue is the value of one setting in the file: a scalar, or a YAML list of scalars.
type FileValue struct {
	Key     string
	Scalars []Scalar
	// IsList is set if the scalars are the elements of a list. Otherwise there is one, for the flag's parser.
	IsList bool
}

// A Scalar has its text in the file, and that of its value. They differ for numbers such as 010 and 1.10.
type Scalar struct{ Written, Read string }

// ForFlag returns the value as a type that kong parses: a string or a list of strings. It is nil for a zero FileValue.
func (v FileValue) ForFlag() any {
	list := []any{}
	for _, s := range v.Scalars {
		list = append(list, s.Read)
	}
	switch {
	case v.IsList:
		return list
	case len(list) == 0:
		return nil
	}
	return list[0]
}

// ReadFile reads a configuration file. It refuses unknown keys, settings without a value and repeated keys.
// A section may be empty.
func ReadFile(path string) (File, error) {
	doc, err := readDocument(path)
	if errors.Is(err, fs.ErrPermission) {
		return File{}, fmt.Errorf("reading the configuration: %w: use sudo, or give this user access", err)
	}
	if err != nil {
		return File{}, fmt.Errorf("reading the configuration: %w", err)
	}
	known := map[string]Setting{}
	for _, s := range Settings() {
		known[s.Key] = s
	}
	file := File{Values: map[string]FileValue{}}
	written := doc.asWritten()
	if len(written) > 1 {
		file.Warnings = append(file.Warnings, "the configuration file has several YAML documents, and only the first is read: remove the line --- between them")
	}
	var first map[string]any
	if len(written) > 0 {
		first = written[0]
	}
	if err := file.add(known, "", doc.tree, first); err != nil {
		return File{}, fmt.Errorf("reading the configuration %s: %w", path, err)
	}
	return file, nil
}

// add adds the leaves of a section. written is the same section, with its scalars as they are written.
func (f *File) add(known map[string]Setting, prefix string, tree, written map[string]any) error {
	for name := range tree {
		if !settingName.MatchString(name) { // do not quote it: it may be part of a value, such as a password
			return fmt.Errorf("a key %s is not a valid setting name: put a space after each colon, and put values in quotes", sectionOf(prefix))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		key, value := prefix+name, tree[name]
		if below, ok := value.(map[string]any); (ok || value == nil) && isSection(known, key) {
			writtenBelow, _ := written[name].(map[string]any)
			if err := f.add(known, key+".", below, writtenBelow); err != nil {
				return err
			}
			continue
		}
		s, ok := known[key]
		if !ok {
			return fmt.Errorf("there is no setting %q", key)
		}
		leaf, err := fileValue(s, value, written[name])
		if err != nil {
			return fmt.Errorf("the value of %s has the wrong type: %w", key, err)
		}
		if _, repeated := f.Values[s.Flag]; repeated {
			f.Warnings = append(f.Warnings, key+" is in the configuration file twice, and the one in its section is ignored: remove one")
		}
		f.Values[s.Flag] = leaf
	}
	return nil
}

// settingName matches the keys that an error may quote.
var settingName = lazyre.New(`^[\pL\d_.-]{1,64}$`)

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

// fileValue converts a setting's value. A scalar with commas is left to the flag's parser, which splits it.
func fileValue(s Setting, value, written any) (FileValue, error) {
	takesList := s.Type.Kind() == reflect.Slice
	list, isList := value.([]any)
	writtenList, _ := written.([]any)
	if !isList || !takesList {
		text, _ := value.(string)
		list, writtenList = []any{value}, []any{written}
		isList = takesList && !strings.Contains(text, ",")
	}
	if len(writtenList) != len(list) {
		writtenList = list
	}
	out := FileValue{Key: s.Key, IsList: isList}
	for i, element := range list {
		read, err := scalarText(element)
		if err != nil {
			return out, err
		}
		text, isText := writtenList[i].(string)
		if !isText {
			text = read
		}
		out.Scalars = append(out.Scalars, Scalar{Written: text, Read: read})
	}
	return out, nil
}

func scalarText(value any) (string, error) {
	switch value.(type) {
	case string, bool, int64, uint64, float64:
		return fmt.Sprint(value), nil
	case nil:
		return "", errors.New("YAML reads it as no value: remove it for the default, or put it in quotes")
	case []any:
		return "", errors.New("YAML reads it as a list: give one value, in quotes if it begins with [")
	case map[string]any:
		return "", errors.New("YAML reads it as a mapping: check the indentation, and put values with special characters in quotes")
	}
	return "", errors.New("remove its YAML tag")
}

// AddFileWarnings records where the configuration file may not be read as its author meant it.
func (c *Config) AddFileWarnings(warnings ...string) {
	c.fileWarnings = append(c.fileWarnings, warnings...)
}

// FileWarnings returns what AddFileWarnings has recorded.
func (c *Config) FileWarnings() []string { return c.fileWarnings }

// withFileWarnings adds the warnings to the refusal of a value, because one of them may be its cause.
func (c *Config) withFileWarnings(err error) error {
	for _, warning := range c.fileWarnings {
		err = fmt.Errorf("%w\nWarning: %s", err, warning)
	}
	return err
}
