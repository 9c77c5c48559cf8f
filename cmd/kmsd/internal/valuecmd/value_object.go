package valuecmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/internal/text/jsonobject"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// object parses a value that is a JSON object with distinct names.
func (v stored) object() (*jsonobject.Object, error) {
	object, ok := jsonobject.Parse(string(v.data))
	if !ok || !utf8.Valid(v.data) {
		return nil, fmt.Errorf("the secret %q is not a JSON object, so it has no fields: %s", v.Name, explainNoObject(string(v.data)))
	}
	seen := map[string]bool{}
	for _, m := range object.Members {
		if seen[m.Name] {
			return nil, fmt.Errorf("the secret %q has the field %.64q twice", v.Name, m.Name)
		}
		seen[m.Name] = true
	}
	return object, nil
}

// explainNoObject gives the place of the mistake in a text that is meant to be a JSON object. It quotes nothing
// of the value.
func explainNoObject(text string) string {
	text = strings.TrimPrefix(text, "\ufeff")
	if !utf8.ValidString(text) {
		return "it is binary, or text in another encoding than UTF-8"
	}
	offset, hasMistake := textfile.JSONError(text)
	if !hasMistake || !strings.HasPrefix(strings.TrimSpace(text), "{") {
		return "kmsd secret put --env-file stores one"
	}
	line, column := textfile.Position(text, offset)
	return fmt.Sprintf("it has a mistake near line %d, column %d", line, column)
}

func isObject(v stored) bool {
	_, err := v.object()
	return err == nil
}

// fields returns the members of a JSON object. Values other than strings and null keep their JSON text.
func (v stored) fields() (map[string]string, error) {
	trimmed := v
	trimmed.data = bytes.TrimSpace(v.data)
	if isObject(trimmed) { // otherwise the error must count the blank lines too
		v = trimmed
	}
	object, err := v.object()
	if err != nil {
		return nil, err
	}
	fields := map[string]string{}
	for _, m := range object.Members {
		var value string
		if err := json.Unmarshal([]byte(m.Value), &value); err != nil {
			value = m.Value
		}
		fields[m.Name] = value
	}
	return fields, nil
}

func (v stored) field(name string) ([]byte, error) {
	fields, err := v.fields()
	value, found := fields[name]
	if err == nil && !found {
		err = fmt.Errorf("the secret %q has no field %q", v.Name, name)
	}
	return []byte(value), err
}
