package migratecmd

import (
	"cmp"
	"slices"
)

// A remedy tells the user how to get past a refusal.
type remedy struct {
	Purpose  string   `json:"purpose"`
	Commands []string `json:"commands,omitempty"`

	// One of these is set if the commands create a user, role or application.
	deniedName, placeholderName string
}

func (e *entry) advise(purpose string, commands ...string) {
	e.Remedies = append(e.Remedies, remedy{Purpose: purpose, Commands: commands})
}

// printRemedies prints those of the entries with a status. Commands with the same purpose stand together, each once.
func (m *migration) printRemedies(entries []*entry, status string) (err error) {
	var purposes []string
	commands := map[string][]string{}
	isUnordered := map[string]bool{}
	for _, e := range where(entries, func(e *entry) bool { return e.Status == status && !m.JSON }) {
		for _, r := range e.Remedies {
			if _, isKnown := commands[r.Purpose]; !isKnown {
				purposes = append(purposes, r.Purpose)
			}
			commands[r.Purpose] = append(commands[r.Purpose], r.Commands...)
			isUnordered[r.Purpose] = r.placeholderName != ""
		}
	}
	for _, purpose := range purposes {
		err = cmp.Or(err, m.std.Printf("\n%s.\n", purpose))
		if isUnordered[purpose] {
			slices.Sort(commands[purpose])
		}
		printed := map[string]bool{}
		for _, command := range commands[purpose] {
			if !printed[command] {
				err = cmp.Or(err, m.std.Printf("  %s\n", command))
			}
			printed[command] = true
		}
	}
	return err
}
