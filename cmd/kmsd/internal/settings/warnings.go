package settings

import (
	"fmt"
	"reflect"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/server/config"
)

// warn records warnings in the selected command's Config, if it has one.
func warn(ctx *kong.Context, warnings ...string) {
	if len(warnings) == 0 {
		return
	}
	field := ctx.Selected().Target.FieldByName("Config")
	if field.IsValid() && field.Type() == reflect.TypeFor[config.Config]() {
		field.Addr().Interface().(*config.Config).AddFileWarnings(warnings...)
	}
}

// surprises returns a warning for each part of a value that is read unlike the same text in its flag.
// They quote only what YAML has read as a number or a boolean. Credentials are parts of URLs.
func surprises(flag *kong.Flag, value config.FileValue) (warnings []string) {
	add := func(format string, args ...any) {
		warnings = append(warnings, value.Key+" in the configuration file "+fmt.Sprintf(format, args...))
	}
	isText := flag.Target.Kind() == reflect.String || flag.IsSlice()
	for _, s := range value.Scalars {
		switch {
		case s.Read != s.Written && isText:
			add("is read as %s, not as it is written: put it in quotes", s.Read)
		case s.Read != s.Written && parse(flag, s.Read) != parse(flag, s.Written):
			add("is read as %s, although --%s would refuse it: write %[1]s", s.Read, flag.Name)
		case value.IsList && s.Read == "":
			add("has an empty element: remove it, or write [] for an empty list")
		}
	}
	return warnings
}

// parse returns what a flag that is no list makes of a text, or nil if it refuses the text.
func parse(flag *kong.Flag, text string) any {
	target := reflect.New(flag.Target.Type()).Elem()
	scan := kong.Scan().PushTyped(text, kong.FlagValueToken)
	if flag.Mapper.Decode(&kong.DecodeContext{Value: flag.Value, Scan: scan}, target) != nil {
		return nil
	}
	return target.Interface()
}
