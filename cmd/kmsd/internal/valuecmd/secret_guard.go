package valuecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// comparedVersions is how many versions a whole put reads at most, including the current one.
const comparedVersions = 10

// confirmUndoing stops a whole put that would undo a change, as an outdated file does, unless the user means it.
func (c *secretPut) confirmUndoing(ctx context.Context, std *cli.Streams, client *kmsclient.Client, current stored, value []byte) error {
	if c.Replace || current.Version == "" {
		return nil
	}
	undone := describeUndoing(ctx, client, current, stored{data: value})
	if undone == "" {
		return nil
	}
	var instead string
	if typedFields(current) != nil {
		instead = fmt.Sprintf("\nTo change only some fields, use --field, with --from to copy them from another secret, or run: %s", secretCommand("edit", c.Name))
	}
	if !std.Attended() {
		return cli.Usagef("nothing was stored, because this would %s.\nIf you mean that, pass --replace%s", undone, instead)
	}
	answer, err := std.Prompt(ctx, fmt.Sprintf("This would %s.\nContinue? Type yes: ", undone))
	if err != nil {
		return err
	}
	if answer != "yes" {
		return cli.Usagef("not confirmed, nothing was stored: answer yes, or pass --replace%s", instead)
	}
	now, err := getSecret(ctx, client, current.ARN, nil)
	if err == nil && now.Version != current.Version {
		return refusedf("somebody else changed the secret while the question was open, so nothing was stored.\nSee: %s", secretCommand("diff", c.Name))
	}
	return nil
}

// describeUndoing says which fields a value would remove, bring back, or return to an earlier value. It returns "" if
// there are none.
func describeUndoing(ctx context.Context, client *kmsclient.Client, current, next stored) string {
	before := fieldTexts(current)
	after := fieldTexts(next)
	had := slices.Sorted(maps.Keys(before))
	removed := without(slices.Clone(had), slices.Collect(maps.Keys(after)))
	switch {
	case slices.Contains(removed, plainField):
		return "replace a plain value with a JSON object"
	case len(removed) > 0 && !isObject(next):
		return "remove " + theFields(removed, current) + ", as the new value is not a valid JSON object"
	}
	returned := findReturned(ctx, client, current, after)
	if slices.Contains(returned, plainField) {
		return "return the secret to an earlier value"
	}
	var parts []string
	mention := func(format string, names []string) {
		if len(names) > 0 {
			parts = append(parts, fmt.Sprintf(format, theFields(names, current, next)))
		}
	}
	mention("remove %s", removed)
	mention("return %s to an earlier value", within(slices.Clone(returned), had))
	mention("bring back %s, which an earlier write removed", without(returned, had))
	return strings.Join(parts, ", and ")
}

func theFields(names []string, versions ...stored) string {
	if len(names) == 1 {
		return "the field " + quoteFields(names, versions...)
	}
	return "the fields " + quoteFields(names, versions...)
}

// plainField names the only field of a value that is not a JSON object. It is not UTF-8, so no real field has it.
const plainField = "\xff"

// fieldTexts returns the fields without their types, because a .env file turns numbers and Booleans into text.
func fieldTexts(v stored) map[string]string {
	fields := typedFields(v)
	if fields == nil {
		return map[string]string{plainField: string(v.data)}
	}
	texts := map[string]string{}
	for name, value := range fields {
		text, isText := value.(string)
		if !isText {
			encoded, _ := json.Marshal(value) // it was decoded from JSON
			text = string(encoded)
		}
		texts[name] = text
	}
	return texts
}

// findReturned returns the changed and added fields that have had their next value before.
func findReturned(ctx context.Context, client *kmsclient.Client, current stored, next map[string]string) (returned []string) {
	before := fieldTexts(current)
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(next)), func(name string) bool { return hasField(before, name, next[name]) })
	if len(changed) == 0 {
		return nil
	}
	earlier := readEarlierVersions(ctx, client, current)
	for _, name := range changed {
		hadValue := func(fields map[string]string) bool { return hasField(fields, name, next[name]) }
		if slices.ContainsFunc(earlier, hadValue) {
			returned = append(returned, name)
		}
	}
	return returned
}

func hasField(fields map[string]string, name, value string) bool {
	found, exists := fields[name]
	return exists && found == value
}

// readEarlierVersions returns the fields of the last versions. One that cannot be read in time has none.
func readEarlierVersions(ctx context.Context, client *kmsclient.Client, current stored) []map[string]string {
	ctx, cancel := context.WithTimeout(ctx, optionalReadLimit)
	defer cancel()
	names := []string{labelPrevious} // for a writer who may not list versions
	if versions, err := versionsOf(ctx, client, current.ARN); err == nil {
		names = earlierVersions(versions, current.Version)
	}
	earlier, _ := kmsclient.ReadEach(comparedVersions, names, func(name string) (map[string]string, error) {
		version, err := getSecret(ctx, client, current.ARN, &name)
		if err != nil {
			return nil, nil
		}
		return fieldTexts(version), nil
	})
	return earlier
}

// earlierVersions returns the IDs of the versions to compare. A newer one than the current version counts if it was
// rolled back, but not if it waits under a label such as AWSPENDING.
func earlierVersions(versions []secretVersion, current string) (ids []string) {
	currentAge := versionAge(versions, current)
	for age, v := range versions {
		waits := age < currentAge && len(v.Labels) > 0 && !slices.Contains(v.Labels, labelPrevious)
		if v.ID != current && !waits && len(ids) < comparedVersions-1 {
			ids = append(ids, v.ID)
		}
	}
	return ids
}
