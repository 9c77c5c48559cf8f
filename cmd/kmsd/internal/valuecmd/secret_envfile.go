package valuecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/valuecmd/internal/envfile"
)

// envFileFlags say how "secret put" reads its --env-file.
type envFileFlags struct {
	Expand   bool `xor:"expand" help:"Replace each reference in the .env file with the value from a line above, as Docker Compose does. The environment is never read."`
	NoExpand bool `xor:"expand" help:"Store the references in the .env file as text."`
}

// readEnvFile returns the variables of --env-file as a JSON object.
func (c *secretPut) readEnvFile(ctx context.Context, std *cli.Streams) ([]byte, error) {
	path := *c.EnvFile
	text, err := std.ReadFile(ctx, path, maxEnvFile)
	if err != nil {
		return nil, err
	}
	file, err := envfile.Parse(text, envfile.Options{Expand: c.Expand, MaxBytes: maxSecret})
	if err != nil {
		return nil, cli.Usagef("%s: %w", path, err)
	}
	value := encodeFields(file.Values)
	if len(value) > maxSecret {
		return nil, cli.Usagef("%s has %d bytes as JSON, and a secret holds %d: split it", path, len(value), maxSecret)
	}
	const choice = "Pass --expand to read them as Docker Compose does, or --no-expand to keep them"
	switch {
	case c.NoExpand:
	case len(file.OwnReferences) > 0:
		return nil, cli.Usagef("%s: %s: nothing was stored, because references such as ${NAME} name variables of this file.\n%s", path, file.OwnReferences, choice)
	case len(file.References) > 0:
		warnf(std, "%s: %s: references such as ${NAME} are stored as text, and so is $$\n%s", path, file.References, choice)
	}
	for _, warning := range file.Warnings {
		std.PrintError(fmt.Errorf("warning: %s: %s", path, warning))
	}
	for _, name := range slices.Sorted(maps.Keys(file.Values)) {
		c.warnIfRunRefuses(std, name, file.Values[name])
	}
	return value, nil
}

// asEnvFile returns a text from which readEnvFile gets the same fields, and warns of what may be read differently.
func (v stored) asEnvFile(std *cli.Streams) ([]byte, error) {
	object, err := v.object()
	if err != nil {
		return nil, err
	}
	fields, err := v.fields()
	if err != nil {
		return nil, err
	}
	if v.binary || len(encodeFields(fields)) > maxSecret {
		return nil, fmt.Errorf("the secret %q is binary, or too large to be stored again from a .env file", v.Name)
	}
	text, err := envfile.Format(fields)
	if err != nil {
		return nil, err
	}
	var retyped []string
	for _, m := range object.Members {
		switch decodeJSON(m.Value).(type) {
		case string:
		case json.Number, bool:
			retyped = append(retyped, m.Name)
		default:
			return nil, fmt.Errorf("the field %.64q is null, an array or an object, which a .env file cannot hold", m.Name)
		}
	}
	if disputed := envfile.Disputed(fields); len(disputed) > 0 {
		warnf(std, "other programs may misread the fields %s, because readers of .env files disagree about the backslashes or $ in their lines. "+
			"Such a line can also hide the lines after it.\n"+
			"kmsd secret put reads them back unchanged. To give a program the exact values, start it with kmsd run", quoteNames(disputed))
	}
	if len(retyped) > 0 {
		warnf(std, "storing this file again turns the numbers and Booleans in the fields %s into text.\n"+
			"kmsd secret edit keeps the types", quoteNames(retyped))
	}
	return text, nil
}
