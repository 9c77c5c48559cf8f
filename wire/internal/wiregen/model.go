package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
)

// model is an API. The generator gets it from a description. The importer decodes it from a botocore
// service model, whose layout it follows.
type model struct {
	service  string
	Metadata struct {
		APIVersion   string `json:"apiVersion"`
		Protocol     string `json:"protocol"`
		TargetPrefix string `json:"targetPrefix"`
		XMLNamespace string `json:"xmlNamespace"`
	} `json:"metadata"`
	Operations map[string]*operation `json:"operations"`
	Shapes     map[string]*shape     `json:"shapes"`
}

type operation struct {
	Name   string      `json:"name"`
	Input  *reference  `json:"input"`
	Output *reference  `json:"output"`
	Errors []reference `json:"errors"`
}

type reference struct {
	Shape         string `json:"shape"`
	LocationName  string `json:"locationName"`
	ResultWrapper string `json:"resultWrapper"`
}

type shape struct {
	name      string
	service   string
	position  string     // in the description
	Type      string     `json:"type"`
	Members   members    `json:"members"`
	Required  []string   `json:"required"`
	Member    *reference `json:"member"`
	Key       *reference `json:"key"`
	Value     *reference `json:"value"`
	Enum      []string   `json:"enum"`
	Min       *int       `json:"min"`
	Max       *int       `json:"max"`
	Pattern   string     `json:"pattern"`
	Sensitive bool       `json:"sensitive"`
	Flattened bool       `json:"flattened"`
	Error     struct {
		Code string `json:"code"`
	} `json:"error"`
}

// members are a structure's members in the order of declaration, which is the
// order of the checks and of the output.
type members []member

type member struct {
	Name string
	reference
}

// UnmarshalJSON keeps the order of the object's keys.
func (m *members) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	if _, err := d.Token(); err != nil {
		return err
	}
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return err
		}
		name, ok := key.(string)
		if !ok {
			return fmt.Errorf("members must be an object")
		}
		one := member{Name: name}
		if err := d.Decode(&one.reference); err != nil {
			return err
		}
		*m = append(*m, one)
	}
	return nil
}

// qualified returns "service.Shape", the key of the tables that correct a shape. Different models
// use the same names for different shapes.
func (s *shape) qualified() string { return s.service + "." + s.name }

// unbind removes all of the shape's constraints except those implied by its type.
func (s *shape) unbind() {
	s.Enum, s.Min, s.Max = nil, nil, nil
	if s.Type == "integer" {
		s.Min, s.Max = new(math.MinInt32), new(math.MaxInt32)
	}
}

// input returns the shape of an operation's input. Where the model has none it is
// a structure without members.
func (m *model) input(op *operation) *reference {
	if op.Input == nil {
		name := op.Name + "Request"
		m.Shapes[name] = &shape{name: name, Type: "structure"}
		op.Input = &reference{Shape: name}
	}
	return op.Input
}

func (m *model) query() bool { return m.Metadata.Protocol == "query" }

// shape returns the shape that r names.
func (m *model) shape(r *reference) (*shape, error) {
	if s := m.Shapes[r.Shape]; s != nil {
		return s, nil
	}
	return nil, fmt.Errorf("shape %q is not in the model", r.Shape)
}
