package valuecmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/valuecmd/internal/envfile"
)

const (
	editHeader = "# Only the fields that you change, add or delete are stored. Comments are not.\n" +
		"# Quote a value that has several lines or a #. To cancel, empty this file.\n"
	newSecretHeader = "# This secret has no value yet. Write a line NAME=VALUE for each field.\n"
	// conflictFormat has git's markers, which Parse refuses until the user has removed them.
	conflictFormat = "# Somebody else also changed %s. Keep one side, and delete the three marker lines.\n" +
		"<<<<<<< yours\n%s=======\n%s>>>>>>> theirs\n"
)

// An editFile shows a version as a .env file, and finds out what the user has changed in it.
type editFile struct {
	base   stored
	fields map[string]string // of base
}

func newEditFile(base stored) (f editFile, err error) {
	f.base = base
	if base.Version == "" {
		return f, nil
	}
	if _, err := base.object(); err != nil {
		return f, err
	}
	f.fields, err = base.fields()
	return f, err
}

// text returns the file with an edit made in it, and with both sides of its conflicts at the top.
func (f editFile) text(edit fieldEdit, conflicts []string) []byte {
	text := []byte(editHeader)
	if f.base.Version == "" {
		text = []byte(newSecretHeader)
	}
	edited := map[string]string{}
	maps.Copy(edited, f.fields)
	maps.Copy(edited, edit.set)
	for _, name := range edit.remove {
		delete(edited, name)
	}
	for _, name := range conflicts {
		text = fmt.Appendf(text, conflictFormat, name, fieldLine(edited, name), fieldLine(f.fields, name))
		delete(edited, name)
	}
	for _, name := range slices.Sorted(maps.Keys(edited)) {
		text = append(text, fieldLine(edited, name)...)
	}
	return text
}

func fieldLine(fields map[string]string, name string) string {
	value, exists := fields[name]
	if !exists {
		return ""
	}
	return cmp.Or(envfile.Line(name, value), fmt.Sprintf("# The field %.64q stays as it is, because this file cannot hold it.\n", name))
}

// read returns the difference between a saved file and the base, and warnings about lines that other programs would read differently.
func (f editFile) read(saved []byte) (edit fieldEdit, warnings []string, err error) {
	after, err := envfile.Parse(saved, envfile.Options{})
	if err != nil {
		return fieldEdit{}, nil, err
	}
	if len(after.Repeated) > 0 {
		return fieldEdit{}, nil, fmt.Errorf("%s: an earlier line has the same name: keep one of them", after.Repeated)
	}
	if len(after.OwnReferences) > 0 {
		return fieldEdit{}, nil, fmt.Errorf("%s: a reference such as ${NAME} is not replaced: write the value itself, "+
			"or keep the text in single quotes", after.OwnReferences)
	}
	before, _ := envfile.Parse(f.text(fieldEdit{}, nil), envfile.Options{}) // it fails only if it is empty
	isOld := func(warning string) bool {                                    // kmsd's own text causes some
		_, reason, _ := strings.Cut(warning, ": ")
		return strings.Contains(strings.Join(before.Warnings, "\n"), reason)
	}
	edit.set = after.Values
	for _, name := range slices.Sorted(maps.Keys(before.Values)) {
		value, kept := edit.set[name]
		if !kept {
			edit.remove = append(edit.remove, name)
		} else if value == before.Values[name] {
			delete(edit.set, name)
		}
	}
	edit.asJSON = f.renamed(edit)
	return edit, slices.DeleteFunc(after.Warnings, isOld), f.check(edit)
}

// renamed returns the JSON of each added field that has the text of a removed one. If removed fields with that
// text differ in type, the string wins.
func (f editFile) renamed(edit fieldEdit) map[string]string {
	if len(edit.remove) == 0 {
		return nil
	}
	object, _ := f.base.object() // newEditFile has checked it
	removed, byText := setOf(edit.remove), map[string]string{}
	for _, m := range object.Members {
		if text := f.fields[m.Name]; removed[m.Name] && !strings.HasPrefix(byText[text], `"`) {
			byText[text] = m.Value
		}
	}
	renamed := map[string]string{}
	for name, text := range edit.set {
		if _, existed := f.fields[name]; !existed && byText[text] != "" {
			renamed[name] = byText[text]
		}
	}
	return renamed
}

// check refuses an edit that does not fit, and a typing error that would turn a number, Boolean, array or
// object into text.
func (f editFile) check(edit fieldEdit) error {
	value, err := edit.apply(f.base)
	if err != nil {
		return err
	}
	before := typedFields(f.base)
	after := typedFields(stored{data: value})
	for _, name := range edit.setNames() {
		_, wasText := before[name].(string)
		_, isText := after[name].(string)
		if isText && !wasText && before[name] != nil {
			return fmt.Errorf("the field %.64q is a number, Boolean, array or object, and its new value is not valid JSON of that type.\n"+
				"Correct it, or turn it into text with kmsd secret put --field", name)
		}
	}
	return nil
}
