package valuecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// findReplaced returns the version that a whole put has replaced, and warns of a simultaneous change. read is the
// version that was current shortly before. secret is the description after the put, or nil.
func findReplaced(ctx context.Context, std *cli.Streams, client *kmsclient.Client, read, written stored, secret *secretMetadata) stored {
	replaced := read
	switch {
	case secret == nil:
	case secret.holder(labelCurrent) != written.Version:
		warnf(std, "somebody else changed the secret at the same moment: see %s", secretCommand("history", written.Name))
	case secret.holder(labelPrevious) != read.Version:
		replaced = stored{Version: secret.holder(labelPrevious)}
		if previous, err := getSecret(ctx, client, written.ARN, &replaced.Version); err == nil {
			replaced = previous
		}
		warnf(std, "this replaced a version that somebody else stored at the same moment. To compare them: %s",
			versionCommand("diff", written.Name, "--from", replaced.Version))
	}
	return replaced
}

// reportPut says what a whole put has done to the fields, because an old file undoes what others have stored since.
// secret is the description after the put, or nil.
func reportPut(std *cli.Streams, replaced, written stored, secret *secretMetadata) {
	if typedFields(replaced) == nil {
		return
	}
	d := compareSecrets(replaced, written)
	nameFields(std, "Changed", d.Changed)
	nameFields(std, "Added", d.Added)
	warnOfRotation(std, secret, d)
	if len(d.Removed) == 0 {
		return
	}
	cause := "this"
	if !isObject(written) {
		cause = "the new value is not a valid JSON object, so this"
	}
	warnf(std, "%s removed the fields %s. --field changes one field and keeps the others.\nTo undo it: %s", cause, quoteNames(d.Removed), d.undoCommand())
}

// reportRollback is like reportPut. A rollback is expected to remove the fields that were added later.
func reportRollback(std *cli.Streams, replaced, restored stored, secret *secretMetadata) {
	d := compareSecrets(replaced, restored)
	nameFields(std, "Changed", d.Changed)
	nameFields(std, "Added", d.Added)
	nameFields(std, "Removed", d.Removed)
	warnOfRotation(std, secret, d)
}

func nameFields(std *cli.Streams, verb string, names []string) {
	if len(names) > 0 {
		fmt.Fprintf(std.Err, "%s fields: %s\n", verb, quoteNames(names))
	}
}

func (d difference) undoCommand() safetext.Command {
	return versionCommand("rollback", d.To.Name, "--to", d.From.Version)
}

// warnOfRotation warns if a write has changed or removed the field that the built-in function rotates.
func warnOfRotation(std *cli.Streams, secret *secretMetadata, d difference) {
	if field, isRotated := secret.rotatedField(); isRotated && slices.Contains(d.Changed, field) {
		warnf(std, "this changed the field %.64q, which the built-in function rotates. "+
			"Check that its value is not one from before the last rotation.\nTo undo it: %s", field, d.undoCommand())
	}
	if isObject(d.To) {
		warnOfRotatedField(std, secret, d.Removed)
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
func warnOfRotatedField(std *cli.Streams, secret *secretMetadata, removed []string) {
	field, isRotated := secret.rotatedField()
	if isRotated && secret.hasSchedule() && slices.Contains(removed, field) {
		warnf(std, "without the field %.64q, the next rotation will fail. To end the schedule: %s", field, endRotationCommand(secret.Name))
	}
}
