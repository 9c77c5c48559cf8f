package accesscmd

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/apis/rights"
)

// RightsFlags name the resources that an application or team gets. Each of rights.Kinds has one.
type RightsFlags struct {
	Key             []string `sep:"none" placeholder:"KEY" help:"A key that it may use, but not manage, or a prefix of keys with its final slash. Repeat this flag and the following ones for several."`
	CreateKeys      []string `sep:"none" placeholder:"PREFIX/" help:"A prefix below which it may create and name keys, and turn on their yearly rotation. Using them takes --key."`
	DeleteKeys      []string `sep:"none" placeholder:"PREFIX/" help:"A prefix below which it may schedule the deletion of any key, which stops that key at once."`
	Secret          []string `sep:"none" placeholder:"NAME" help:"A secret that it may read."`
	ReadSecrets     []string `sep:"none" placeholder:"PREFIX/" help:"A prefix whose secrets it may read. Without the final slash, one secret."`
	WriteSecrets    []string `sep:"none" placeholder:"PREFIX/" help:"A prefix whose secrets it may read, create and change. Without the final slash, one secret."`
	ParameterPath   []string `sep:"none" placeholder:"PATH" help:"A parameter that it may read, with all parameters below that path."`
	ReadParameters  []string `sep:"none" placeholder:"/PREFIX/" help:"A prefix whose parameters it may read. Without the final slash, one parameter."`
	WriteParameters []string `sep:"none" placeholder:"/PREFIX/" help:"A prefix whose parameters it may read, create and change. Without the final slash, one parameter."`
}

// RemovalFlags name the resources that an application or team loses.
type RemovalFlags struct {
	RemoveKey           []string `sep:"none" placeholder:"KEY" help:"A key or a prefix of keys that it may no longer use. The exit code is 1 if it keeps a named key by other means, such as a share."`
	RemoveCreateKeys    []string `sep:"none" placeholder:"PREFIX/" help:"A prefix below which it may no longer create keys."`
	RemoveDeleteKeys    []string `sep:"none" placeholder:"PREFIX/" help:"A prefix below which it may no longer delete keys."`
	RemoveSecret        []string `sep:"none" placeholder:"NAME" help:"A secret, or a prefix with its final slash, that it may no longer read or write."`
	RemoveParameterPath []string `sep:"none" placeholder:"PATH" help:"A path at and below which it may no longer read or write."`
}

// NoRightsFlag is for an application, user or team that has only shares.
type NoRightsFlag struct {
	NoRights bool `help:"Accept an empty set of rights, for use with kmsd key share. In an update, it removes none."`
}

// flagValues returns the values of a flag that rights.Kinds names. flags points to RightsFlags or RemovalFlags.
func flagValues(flags any, flag string) []string {
	isFlag := func(field string) bool { return strings.EqualFold(field, strings.ReplaceAll(flag, "-", "")) }
	return reflect.ValueOf(flags).Elem().FieldByNameFunc(isFlag).Interface().([]string)
}

func (f *RightsFlags) empty() bool {
	return len(f.Secret) == 0 && !slices.ContainsFunc(rights.Kinds, func(k *rights.Kind) bool { return len(flagValues(f, k.Flag)) > 0 })
}

func (f *RemovalFlags) removesNothing() bool {
	return !slices.ContainsFunc(rights.Kinds, func(k *rights.Kind) bool { return len(flagValues(f, k.RemoveFlag)) > 0 })
}
