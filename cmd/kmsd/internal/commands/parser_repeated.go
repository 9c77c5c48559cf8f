package commands

import (
	"errors"
	"reflect"
	"slices"

	"github.com/alecthomas/kong"
)

var (
	// overridableFlags are those that a wrapper script sets, and that its caller may give again.
	overridableFlags = []string{"endpoint", "profile", "region", "ca-bundle", "config", "data"}
	// selectingFlags are those that an alias sets as defaults. They can be given again if the command only reads.
	selectingFlags = []string{"limit", "since", "until", "sort"}
	// bootCommands run unattended, like servers, so a refusal would stop a machine or a service.
	bootCommands = []string{"disk key"}

	errRepeatedFlag = errors.New("the flag takes one value, but was given two different ones: keep one of them")
)

// refuseRepeatedFlags keeps a parser from dropping the first of two values of a flag that takes one.
func refuseRepeatedFlags(k *kong.Kong) error {
	for _, command := range k.Model.Leaves(false) {
		if path := command.Path(); slices.Contains(servers, path) || slices.Contains(bootCommands, path) {
			continue
		}
		for _, flag := range command.Flags {
			if !mayRepeat(command, flag) {
				flag.Mapper = takingOneValue(flag.Mapper)
			}
		}
	}
	return nil
}

func mayRepeat(command *kong.Node, flag *kong.Flag) bool {
	onlySelects := command.Tag.Get("effect") == "reads" && slices.Contains(selectingFlags, flag.Name)
	return flag.IsBool() || flag.IsCumulative() || slices.Contains(overridableFlags, flag.Name) || onlySelects
}

// takingOneValue relies on where kong decodes a value: a default or a variable into the flag's own field, and
// each occurrence on a command line into one other place. A file is read only for a flag that was not typed.
func takingOneValue(mapper kong.Mapper) kong.MapperFunc {
	var typedPlace, typedValue any
	return func(ctx *kong.DecodeContext, target reflect.Value) error {
		if err := mapper.Decode(ctx, target); err != nil {
			return err
		}
		place, value := target.Addr().Interface(), reflect.Indirect(target).Interface()
		if place == ctx.Value.Target.Addr().Interface() {
			return nil
		}
		if place == typedPlace && !reflect.DeepEqual(value, typedValue) {
			return errRepeatedFlag
		}
		typedPlace, typedValue = place, value
		return nil
	}
}
