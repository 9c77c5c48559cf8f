package main

import (
	"slices"
	"strconv"
	"strings"
)

// properties lists the kinds of blocks and their lines. The lines of a structure are its members.
var properties = map[string]struct{ required, optional string }{
	"service":   {"version protocol", "target namespace"},
	"operation": {"", "input output error"},
	"structure": {},
	"list":      {"element", "min max sensitive"},
	"map":       {"key value", "min max sensitive"},
	"string":    {"", "min max sensitive pattern enum"},
	"blob":      {"", "min max sensitive"},
	"integer":   {"", "min max sensitive"},
	"long":      {"", "min max sensitive"},
	"boolean":   {},
	"timestamp": {},
}

// model checks a description and returns the API that it describes, with the quirks applied.
func (d *description) model() (*model, error) {
	m := &model{Operations: map[string]*operation{}, Shapes: map[string]*shape{}}
	for _, b := range d.blocks {
		if err := m.addBlock(b); err != nil {
			return nil, err
		}
	}
	if err := d.checkReferences(m); err != nil {
		return nil, err
	}
	m.applyQuirks()
	return m, nil
}

func (d *description) checkReferences(m *model) error {
	used := map[string]bool{}
	for _, b := range d.blocks {
		for _, l := range b.lines {
			name := b.shapeOf(l)
			used[name] = true
			switch s := m.Shapes[name]; {
			case name == "":
			case s == nil:
				return l.errorf("shape %q is not defined", name)
			case b.word == "operation" && s.Type != "structure":
				return l.errorf("%s is not a structure", name)
			}
		}
	}
	for _, b := range d.blocks[1:] {
		if b.word != "operation" && !used[b.rest] {
			return b.errorf("%s is not used", b)
		}
	}
	return nil
}

func (m *model) addBlock(b *entry) error {
	if b.word == "structure" {
		return m.newShape(b).setMembers(b)
	}
	if err := checkProperties(b); err != nil {
		return err
	}
	switch b.word {
	case "service":
		return m.setService(b)
	case "operation":
		m.addOperation(b)
		return nil
	}
	return m.newShape(b).setProperties(b)
}

func checkProperties(b *entry) error {
	p := properties[b.word]
	allowed := strings.Fields(p.required + " " + p.optional)
	for _, l := range b.lines {
		switch values := len(strings.Fields(l.rest)); {
		case !slices.Contains(allowed, l.word):
			return l.errorf("%s has no property %q, only %v", b, l.word, allowed)
		case l.word == "sensitive":
			if values > 0 {
				return l.errorf("sensitive takes no value")
			}
		case values == 0, values > 1 && l.word != "pattern":
			return l.errorf("%s takes one value", l.word)
		}
	}
	for word := range strings.FieldsSeq(p.required) {
		if b.property(word) == "" {
			return b.errorf("%s needs a line %q", b, word)
		}
	}
	return nil
}

// property returns the value of a block's property, or "".
func (e *entry) property(word string) string {
	if l := e.find(&entry{word: word}); l != nil {
		return l.rest
	}
	return ""
}

func (m *model) setService(b *entry) error {
	meta := &m.Metadata
	m.service, meta.APIVersion, meta.Protocol = b.rest, b.property("version"), b.property("protocol")
	meta.TargetPrefix, meta.XMLNamespace = b.property("target"), b.property("namespace")
	if meta.Protocol == "json" && meta.TargetPrefix != "" || m.query() && meta.XMLNamespace != "" {
		return nil
	}
	return b.errorf("the protocol must be json with a target, or query with a namespace")
}

func (m *model) addOperation(b *entry) {
	op := &operation{Name: b.rest}
	for _, l := range b.lines {
		switch r := (reference{Shape: l.rest}); l.word {
		case "input":
			op.Input = &r
		case "output":
			if m.query() {
				r.ResultWrapper = op.Name + "Result"
			}
			op.Output = &r
		case "error":
			op.Errors = append(op.Errors, r)
		}
	}
	m.Operations[op.Name] = op
}

func (m *model) newShape(b *entry) *shape {
	m.Shapes[b.rest] = &shape{name: b.rest, service: m.service, position: b.position, Type: b.word}
	return m.Shapes[b.rest]
}

func (s *shape) setMembers(b *entry) error {
	for _, l := range b.lines {
		words := strings.Fields(l.rest)
		required := len(words) == 2 && words[1] == "required"
		if !identifier.MatchString(l.word) || len(words) != 1 && !required {
			return l.errorf(`a member is "NAME SHAPE" or "NAME SHAPE required"`)
		}
		s.Members = append(s.Members, member{l.word, reference{Shape: words[0]}})
		if required {
			s.Required = append(s.Required, l.word)
		}
	}
	return nil
}

func (s *shape) setProperties(b *entry) error {
	for _, l := range b.lines {
		var err error
		switch l.word {
		case "element":
			s.Member = &reference{Shape: l.rest}
		case "key":
			s.Key = &reference{Shape: l.rest}
		case "value":
			s.Value = &reference{Shape: l.rest}
		case "min":
			s.Min, err = s.parseBound(l)
		case "max":
			s.Max, err = s.parseBound(l)
		case "sensitive":
			s.Sensitive = true
		case "pattern":
			s.Pattern = l.rest
		case "enum":
			s.Enum = append(s.Enum, l.rest)
		}
		if err != nil {
			return err
		}
		if s.Min != nil && s.Max != nil && *s.Min > *s.Max {
			return l.errorf("min is greater than max")
		}
	}
	return nil
}

func (s *shape) parseBound(l *entry) (*int, error) {
	n, err := strconv.Atoi(l.rest)
	if err != nil {
		return nil, l.errorf("%q is not an integer", l.rest)
	}
	if n < 0 && s.Type != "integer" && s.Type != "long" {
		return nil, l.errorf("a length cannot be negative")
	}
	return &n, nil
}
