package valuecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// findReplaced returns the version that a whole put has replaced, and warns of a simultaneous change. read is the
// version that was current shortly before. secret is the description after the put, or nil.
func findReplaced(ctx context.Context, std *cli.Streams, client *kmsclient.Client, read, written stored, secret *secretMetadata) stored {
	replaced := read
	switch {
	case secret == nil:
	case secret.holder(labelCurrent) != written.Version:
		warnf(std, "somebody else changed the secret at the same moment.\nSee: %s", secretCommand("history", written.Name))
	case secret.holder(labelPrevious) != read.Version:
		replaced = stored{Version: secret.holder(labelPrevious)}
		if previous, err := getVersion(ctx, client, written.ARN, replaced.Version); err == nil {
			replaced = previous
		}
		warnf(std, "this replaced a version that somebody else stored at the same moment.\nTo compare them: %s",
			versionCommand("diff", written.Name, "--from", replaced.Version))
	}
	return replaced
}

// reportPut says what a whole put has done to the fields. secret is the description after the put, or nil.
func reportPut(std *cli.Streams, replaced, written stored, secret *secretMetadata) {
	if len(replaced.data) == 0 { // there was no version, or it is unreadable
		return
	}
	d := compareSecrets(replaced, written)
	if typedFields(replaced) != nil {
		d.print(std)
	}
	warnOfRotation(std, secret, d)
}

// optionalReadLimit keeps an outage of an earlier version's key, which may be the reason for a write, from delaying it.
const optionalReadLimit = 5 * time.Second

// reportRollback is like reportPut, but reads the replaced version.
func reportRollback(ctx context.Context, std *cli.Streams, client *kmsclient.Client, replacedID string, restored stored, secret *secretMetadata) {
	ctx, cancel := context.WithTimeout(ctx, optionalReadLimit)
	defer cancel()
	replaced, err := getVersion(ctx, client, restored.ARN, replacedID)
	if err != nil {
		return
	}
	d := compareSecrets(replaced, restored)
	d.print(std)
	warnOfRotation(std, secret, d)
}

func (d difference) print(std *cli.Streams) {
	printFields(std, "Changed", quoteNames(d.Changed))
	printFields(std, "Added", quoteFields(d.Added, d.To))
	printFields(std, "Removed", quoteFields(d.Removed, d.From))
}

func printFields(std *cli.Streams, verb, quoted string) {
	if quoted != "" {
		fmt.Fprintf(std.Err, "%s fields: %s\n", verb, quoted)
	}
}

// hiddenField replaces a field's name that may be a part of a value.
const hiddenField = "(one whose name looks like the last line of a base64 value that lacks quotes)"

// namesToHide returns the fields of the versions whose names may be a part of a value.
func namesToHide(versions ...stored) map[string]bool {
	hidden := map[string]bool{}
	for _, v := range versions {
		for name, value := range typedFields(v) {
			if text, isText := value.(string); isText && looksLikeBase64(name, text) {
				hidden[name] = true
			}
		}
	}
	return hidden
}

// quoteFields is quoteNames for fields of the versions. It hides a name that may be a part of a value.
func quoteFields(names []string, versions ...stored) string {
	hidden := namesToHide(versions...)
	var quoted []string
	for _, name := range names {
		if hidden[name] {
			quoted = append(quoted, hiddenField)
		} else {
			quoted = append(quoted, quoteNames([]string{name}))
		}
	}
	return strings.Join(quoted, ", ")
}

// hideValueParts replaces each name that may be a part of a value. A field whose value has changed is a real one.
func (d *difference) hideValueParts() {
	hidden := namesToHide(d.From, d.To)
	for _, names := range [][]string{d.Removed, d.Added, d.Same} {
		for i, name := range names {
			if hidden[name] {
				names[i] = hiddenField
			}
		}
	}
}

// minBase64Name is the length below which an empty field is more likely an ordinary one, such as databaseUrl.
const minBase64Name = 15

// looksLikeBase64 reports whether a field may be the last line of wrapped base64 in a .env file, where the
// padding makes that line an assignment.
func looksLikeBase64(name, value string) bool {
	if len(name+"="+value)%4 != 0 {
		return false
	}
	hasBothCases := name != strings.ToUpper(name) && name != strings.ToLower(name)
	return value == "=" || (value == "" && hasBothCases && len(name) >= minBase64Name)
}

func (d difference) undoCommand() safetext.Command {
	return versionCommand("rollback", d.To.Name, "--to", d.From.Version)
}

// warnOfRotation warns if a write has changed or removed what the built-in function rotates. The printed
// rollback changes it too, so the warning must also suit a user who has meant the change.
func warnOfRotation(std *cli.Streams, secret *secretMetadata, d difference) {
	field, isRotated := secret.rotatedField()
	if !isRotated || d.Equal {
		return
	}
	const undo = "\nIf you did not mean to change it, undo this: %s"
	_, chosenField := splitFunction(secret.RotationLambdaARN)
	hasPlainValue := typedFields(d.From) == nil || typedFields(d.To) == nil
	switch {
	case slices.Contains(d.Changed, field), slices.Contains(d.Added, field):
		warnf(std, "this changed the field %.64q, which the built-in function rotates."+undo, field, d.undoCommand())
	case hasPlainValue && chosenField == "": // the function then replaces all of it
		warnf(std, "this changed a password that the built-in function rotates."+undo, d.undoCommand())
	case isObject(d.To):
		warnOfRotatedField(std, secret, d.To.Name, d.Removed)
	}
}

// rotatedField returns the field that the built-in function rotates, on a schedule or on request. s may be nil.
func (s *secretMetadata) rotatedField() (field string, isRotated bool) {
	if s == nil || !s.RotationEnabled || !isBuiltIn(s.RotationLambdaARN) {
		return "", false
	}
	_, field = splitFunction(s.RotationLambdaARN)
	return cmp.Or(field, defaultField), true
}

// warnOfRotatedField warns if the built-in function is scheduled to rotate one of the removed fields.
func warnOfRotatedField(std *cli.Streams, secret *secretMetadata, name string, removed []string) {
	field, isRotated := secret.rotatedField()
	if isRotated && secret.hasSchedule() && slices.Contains(removed, field) {
		warnf(std, "without the field %.64q, the next rotation will fail.\nTo end the schedule: %s", field, endRotationCommand(name))
	}
}
