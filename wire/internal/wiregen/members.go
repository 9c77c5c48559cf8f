package main

import (
	"maps"
	"path/filepath"
	"slices"
)

// clientPackage is the folder of "kmsd api", which gets the table of response members.
const clientPackage = "cmd/kmsd/internal/clientcmd"

// buildResponseMembers returns the generated file of clientPackage. root is the repository's folder.
func buildResponseMembers(root string) (map[string][]byte, error) {
	f := newSource(filepath.Base(clientPackage))
	f.line("\n// responseMembers has, by service, the direct members of all responses and of the items that they list.")
	f.line("var responseMembers = map[string][]string{")
	for _, service := range []string{"kms", "secretsmanager", "ssm"} {
		d, err := readDescription(filepath.Join(root, "wire", service))
		if err != nil {
			return nil, err
		}
		m, err := d.model()
		if err != nil {
			return nil, err
		}
		f.line("%q: {", service)
		for _, name := range m.responseMembers() {
			f.line("%q,", name)
		}
		f.line("},")
	}
	f.line("}")
	return render(map[string]*source{"api_members_gen.go": f})
}

// responseMembers returns the sorted names of one service's entry in that table.
func (m *model) responseMembers() []string {
	names := map[string]bool{}
	for _, op := range m.Operations {
		if op.Output == nil {
			continue
		}
		for _, direct := range m.Shapes[op.Output.Shape].Members {
			names[direct.Name] = true
			if item := m.Shapes[direct.Shape].Member; item != nil {
				for _, listed := range m.Shapes[item.Shape].Members {
					names[listed.Name] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}
