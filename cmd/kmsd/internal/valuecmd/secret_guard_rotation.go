package valuecmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// checkRotation refuses a whole put that may change what a rotation maintains, even with --replace. Comparing
// versions is not enough, because an outdated file can be older than all that are read.
// current has no version if the caller could not read it.
func (c *secretPut) checkRotation(ctx context.Context, client *kmsclient.Client, current, next stored) error {
	secret, err := describeSecret(ctx, client, c.Name)
	if kmsclient.CauseOf(err) == kmsclient.AccessDenied || kmsclient.Code(err) == secretNotFound { // a writer need not be allowed to describe
		return nil
	}
	if err != nil {
		return fmt.Errorf("nothing was stored, because checking for a rotation failed: %w", err)
	}
	reason := secret.conflictWithRotation(current, next)
	switch {
	case reason == "":
		return nil
	case secret.unfinished() != "": // no field can be changed either
		return unfinishedError(c.Name)
	case isObject(current):
		return refusedf("nothing was stored, because %s.\nName each field to change with --field or --remove-field, or run: %s",
			reason, secretCommand("edit", c.Name))
	}
	return refusedf("nothing was stored, because %s.\nTo get a new value: %s\nTo store your own, first end the rotation: %s",
		reason, secretCommand("rotate", c.Name), endRotationCommand(c.Name))
}

// conflictWithRotation says why the next value may undo a rotation. It returns "" if it cannot.
func (s *secretMetadata) conflictWithRotation(current, next stored) string {
	field, knowsField := s.rotatedField()
	switch {
	case !s.RotationEnabled || !s.Deleted.IsZero():
		return ""
	case current.Version == "":
		return "the secret is rotated, and its current value could not be read for a comparison"
	case compareSecrets(current, next).Equal:
		return ""
	case !knowsField:
		return "an endpoint rotates the secret, and may have changed any part of it"
	}
	before := fieldTexts(current)
	_, isPlain := before[plainField]
	if _, chosenField := splitFunction(s.RotationLambdaARN); isPlain && chosenField == "" {
		return "the built-in function rotates the whole value"
	}
	if value, exists := before[field]; exists && !hasField(fieldTexts(next), field, value) {
		return fmt.Sprintf("this would change or remove the field %.64q, which the built-in function rotates", field)
	}
	return ""
}
