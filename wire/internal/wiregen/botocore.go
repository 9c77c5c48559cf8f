package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// loadModel reads AWS's model of a service, or a subset of it, from a folder.
func loadModel(dir, service string) (*model, error) {
	for _, suffix := range []string{"-service-2.json", "-service-2.subset.json"} {
		path := filepath.Join(dir, service+suffix)
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		m := &model{}
		if err := cmp.Or(err, json.Unmarshal(data, m)); err != nil {
			return nil, fmt.Errorf("reading %s: %w", path, err)
		}
		if len(m.Operations) == 0 {
			return nil, fmt.Errorf("%s is not a botocore model: it has no operations", path)
		}
		return m, nil
	}
	return nil, fmt.Errorf("%s has no file %s-service-2.json", dir, service)
}

// describe converts a part of AWS's model to the block with the given key. It returns nil if the
// model lacks that part.
func (m *model) describe(key string) (*entry, error) {
	word, name, _ := strings.Cut(key, " ")
	b := &entry{position: "AWS's " + key, word: word, rest: name}
	switch {
	case word == "service":
		b.set("version", m.Metadata.APIVersion)
		b.set("protocol", m.Metadata.Protocol)
		b.set("target", m.Metadata.TargetPrefix)
		b.set("namespace", m.Metadata.XMLNamespace)
		return b, nil
	case word == "operation" && m.Operations[name] != nil:
		return b, m.describeOperation(b, m.Operations[name])
	case word == "shape" && m.Shapes[name] != nil:
		return b, describeShape(b, m.Shapes[name])
	}
	return nil, nil
}

func (m *model) describeOperation(b *entry, op *operation) error {
	if m.query() && op.Output != nil && op.Output.ResultWrapper != b.rest+"Result" {
		return b.errorf("the result wrapper %q is not supported", op.Output.ResultWrapper)
	}
	err := cmp.Or(b.refer("input", op.Input, ""), b.refer("output", op.Output, ""))
	for _, r := range op.Errors {
		code := r.Shape
		if s := m.Shapes[r.Shape]; s != nil && m.query() {
			code = cmp.Or(s.Error.Code, code)
		}
		b.set("error", code)
	}
	return err
}

func describeShape(b *entry, s *shape) error {
	b.word = s.Type
	switch _, known := properties[s.Type]; {
	case !known:
		return b.errorf("type %q is not supported", s.Type)
	case s.Flattened:
		return b.errorf("flattened lists are not supported")
	case s.Pattern != strings.TrimSpace(s.Pattern) || slices.Contains(s.Enum, ""):
		return b.errorf("white space around a pattern and empty enum values are not supported")
	}
	err := cmp.Or(b.refer("element", s.Member, ""), b.refer("key", s.Key, ""), b.refer("value", s.Value, ""))
	for _, m := range s.Members {
		suffix := ""
		if slices.Contains(s.Required, m.Name) {
			suffix = " required"
		}
		err = cmp.Or(err, b.refer(m.Name, &m.reference, suffix))
	}
	if s.Min != nil {
		b.set("min", strconv.Itoa(*s.Min))
	}
	if s.Max != nil {
		b.set("max", strconv.Itoa(*s.Max))
	}
	if s.Sensitive {
		b.lines = append(b.lines, &entry{position: b.position, word: "sensitive"})
	}
	b.set("pattern", s.Pattern)
	for _, v := range s.Enum {
		b.set("enum", v)
	}
	return err
}

// set adds a line to a block, unless the value is empty.
func (e *entry) set(word, value string) {
	if value != "" {
		e.lines = append(e.lines, &entry{position: e.position, word: word, rest: value})
	}
}

// refer adds a line that refers to a shape, unless r is nil.
func (e *entry) refer(word string, r *reference, suffix string) error {
	if r == nil {
		return nil
	}
	if word == "" || r.LocationName != "" {
		return e.errorf("empty names and other names on the wire are not supported")
	}
	e.set(word, r.Shape+suffix)
	return nil
}
