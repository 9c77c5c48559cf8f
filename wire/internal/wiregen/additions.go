package main

import (
	"cmp"
	"embed"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
)

// additions are operations and members that AWS's SDKs have and the models lack, in the form of a
// model for each service. test/clients/serialise compares them with the SDK for Go. They also have
// maximums that the models state only in their documentation, such as 10 PolicyArns.
//
//go:embed additions
var additions embed.FS

// complete adds what the model lacks of the additions. What it has stays as it is.
func (m *model) complete() error {
	text, err := additions.ReadFile("additions/" + m.Metadata.EndpointPrefix + ".json")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var more model
	if err := cmp.Or(err, json.Unmarshal(text, &more)); err != nil {
		return err
	}
	for name, op := range more.Operations {
		m.Operations[name] = cmp.Or(m.Operations[name], op)
	}
	for name, added := range more.Shapes {
		s := cmp.Or(m.Shapes[name], added)
		s.Max = cmp.Or(s.Max, added.Max)
		for _, one := range added.Members {
			if !slices.ContainsFunc(s.Members, func(has member) bool { return has.Name == one.Name }) {
				s.Members = append(s.Members, one)
			}
		}
		m.Shapes[name] = s
	}
	return nil
}
