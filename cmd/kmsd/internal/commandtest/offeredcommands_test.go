package commandtest

import (
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// TestOfferedCommands pins the commands with their flags and arguments.
func TestOfferedCommands(t *testing.T) {
	t.Parallel()
	today := facts{}
	addCommand(today, commandModel().Node)
	wantOffered(t, "commands", today)
}

func addCommand(f facts, n *kong.Node) {
	path := n.FullPath()
	f.add(path)
	for _, name := range n.Aliases {
		f.add(strings.TrimSuffix(path, n.Name) + name)
	}
	for _, flag := range n.Flags {
		name := path + " --" + flag.Name
		f.add(name, valueDetails(flag.Value)...)
		for _, env := range flag.Envs {
			f.add(name, "env "+env)
		}
		if flag.Short != 0 {
			f.add(name, "short -"+string(flag.Short))
		}
	}
	for i, arg := range n.Positional {
		f.add(path+" <"+arg.Name+">", append(valueDetails(arg), "argument "+strconv.Itoa(i+1))...)
	}
	for _, below := range n.Children {
		if below.Name != "run-child" { // only the same binary calls it, so it may change
			addCommand(f, below)
		}
	}
}

func valueDetails(v *kong.Value) []string {
	details := []string{typeName(v.Target.Type())}
	if t := v.Target.Type(); t.Kind() == reflect.Slice && (v.Flag == nil || v.Tag.Sep == -1) { // an argument or flag that may be repeated
		details = append(details, typeName(t.Elem()))
	}
	if v.Name == "endpoint" { // a list of URLs accepts every single URL
		details = append(details, "string")
	}
	if v.HasDefault {
		details = append(details, detailDefault+v.Default)
	}
	if v.Required {
		details = append(details, detailRequired)
	}
	if v.Enum != "" {
		for value := range strings.SplitSeq(v.Enum, ",") {
			details = append(details, "takes "+value)
		}
	}
	return details
}

// typeName returns a one-word name for the type of a value.
func typeName(t reflect.Type) string {
	if t == reflect.TypeFor[time.Duration]() {
		return "duration"
	}
	return t.Kind().String()
}

// TestOfferedSettings pins the node settings with their key, flag and environment variable.
func TestOfferedSettings(t *testing.T) {
	t.Parallel()
	today := facts{}
	for _, s := range config.Settings() {
		today.add(s.Key, typeName(s.Type), "--"+s.Flag, s.Env)
		if text, ok := s.Tag.Lookup("default"); ok {
			today.add(s.Key, detailDefault+text)
		}
		if values := s.Tag.Get("enum"); values != "" {
			for value := range strings.SplitSeq(values, ",") {
				today.add(s.Key, "takes "+value)
			}
		}
	}
	wantOffered(t, "settings", today)
}

// TestOfferedClusterSettings pins the cluster settings and the values that they accept.
func TestOfferedClusterSettings(t *testing.T) {
	t.Parallel()
	today := facts{}
	for _, s := range admincmd.ClusterSettings {
		today.add(s.Name, detailDefault+s.Default)
		for _, value := range []string{"off", "on", "aws", "all", "1", "100000", "10000000"} {
			if s.Set(new(admin.SetConfigRequest), value) == nil {
				today.add(s.Name, "takes "+value)
			}
		}
	}
	for _, rate := range service.AWSRates() { // what a file of rates may name
		today.add("throttle " + rate.Quota)
	}
	wantOffered(t, "cluster-settings", today)
}
