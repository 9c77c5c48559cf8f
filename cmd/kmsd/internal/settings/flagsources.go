package settings

import (
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/server/config"
)

// FlagSources returns the options with which a parser takes the flags that are not on the command
// line from environment variables, or else from the configuration file. The parser can be used once.
//
// On its own, kong would read the real environment and prefer the file to it.
func FlagSources(lookupEnv func(name string) (string, bool)) []kong.Option {
	s := &flagSources{lookupEnv: lookupEnv}
	return []kong.Option{
		kong.WithBeforeReset(hideVariables),
		kong.WithBeforeResolve(s.load),
		kong.Resolvers(kong.ResolverFunc(s.fromFile)),
		kong.WithBeforeApply(s.checkVariables),
	}
}

type flagSources struct {
	lookupEnv func(name string) (string, bool)
	loaded    bool
	file      config.File
	invalid   map[*kong.Flag]error // the flags whose variables could not be parsed
}

// hideVariables keeps kong from reading the flags' variables. Their names remain in Flag.Envs.
// It waits for the last element of the command line, so that --help still shows them.
func hideVariables(ctx *kong.Context, element *kong.Path) error {
	if element != ctx.Path[len(ctx.Path)-1] {
		return nil
	}
	return kong.Visit(ctx.Model, func(v kong.Visitable, next kong.Next) error {
		if value, ok := v.(*kong.Value); ok && len(value.Tag.Envs) > 0 {
			// kong validates these two kinds by reading the variable again.
			if value.Flag == nil || value.Required && value.Enum != "" {
				return fmt.Errorf("%s: an argument or a required enumeration cannot have an environment variable", value.Name)
			}
			value.Tag.Envs = nil
		}
		return next(nil)
	})
}

// load reads the variables and the file. kong calls it for each element of the command line, after
// it has set the defaults.
func (s *flagSources) load(ctx *kong.Context) (err error) {
	if s.loaded {
		return nil
	}
	s.loaded, s.invalid = true, map[*kong.Flag]error{}
	for _, flag := range ctx.Flags() {
		if err := s.applyVariable(flag); err != nil {
			s.invalid[flag] = err
		}
	}
	s.file, err = readConfigFile(ctx, s.lookupEnv)
	warn(ctx, s.file.Warnings...)
	return err
}

// applyVariable replaces a flag's default with the first of its variables that is set.
func (s *flagSources) applyVariable(flag *kong.Flag) error {
	for _, name := range flag.Envs {
		text, set := s.lookupEnv(name)
		if !set {
			continue
		}
		flag.Target.SetZero()
		if err := flag.Parse(kong.Scan().PushTyped(text, kong.FlagValueToken), flag.Target); err != nil {
			return fmt.Errorf("%w (from envar %s=%q)", err, name, text)
		}
		return nil
	}
	return nil
}

// fromFile returns the file's value for a flag that is not on the command line, or nil.
func (s *flagSources) fromFile(ctx *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	value := s.file.Values[flag.Name]
	warn(ctx, surprises(flag, value)...)
	return value.ForFlag(), nil
}

// checkVariables reports an invalid variable, unless its flag was given another value.
func (s *flagSources) checkVariables(ctx *kong.Context) error {
	for _, flag := range ctx.Flags() {
		overridden := slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag == flag })
		if err := s.invalid[flag]; err != nil && !overridden {
			return err
		}
	}
	return nil
}
