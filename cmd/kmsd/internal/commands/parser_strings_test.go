package commands

import (
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const latin1Name = "caf\xe9"

func TestPathsKeepTheirBytes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		line, name string // @ stands for latin1Name
		want       any
	}{
		{"encrypt --key alias/a -o @", "output", latin1Name},
		{"encrypt --key alias/a -o@", "output", latin1Name},
		{"decrypt --output=@", "output", latin1Name},
		{"decrypt @", "file", latin1Name},
		{"decrypt", "ca-bundle", latin1Name}, // from the variable
		{"inspect a @ é,@", "file", []string{"a", latin1Name, "é," + latin1Name}},
		{"rewrap --key alias/a -- @", "file", []string{latin1Name}},
		{"disk key @", "device", latin1Name},
		{"k8s-plugin --key alias/a --socket @", "socket", latin1Name},
		{"status --data @", "data", latin1Name},
		{"config check --cluster-advertise a:1 --seal file:/@", "seal", "file:/" + latin1Name},
		{"audit verify @", "dir", latin1Name},
		{`audit verify s3://b/p --digest-key a --digest-key @,é\,@`, "digest-key", []string{"a", latin1Name, "é," + latin1Name}},
		{"restore b --recovery-identity @,@", "recovery-identity", []string{latin1Name + "," + latin1Name}},
	} {
		env := map[string]string{"AWS_CA_BUNDLE": latin1Name}
		args := strings.Fields(strings.ReplaceAll(c.line, "@", latin1Name))
		command, err := ParserFor(args, process(env, io.Discard, io.Discard)).Parse(args)
		if err != nil {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		values := map[string]any{}
		for _, flag := range command.Flags() {
			values[flag.Name] = flag.Target.Interface()
		}
		for _, argument := range command.Selected().Positional {
			values[argument.Name] = argument.Target.Interface()
		}
		if got := values[c.name]; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.line, got, c.want)
		}
	}
}

func TestTextMustBeUTF8(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"encrypt --key alias/@", "encrypt --key alias/a --context k=@", "decrypt --context @=v", "age recipient --key @",
		"disk enroll d --key @", "explain @ kms:Decrypt", "explain ann kms:Decrypt --context k=@", "config set a=b c=@",
		"token create --cidr a,@",
	} {
		args := strings.Fields(strings.ReplaceAll(line, "@", latin1Name))
		_, err := ParserFor(args, process(nil, io.Discard, io.Discard)).Parse(args)
		if err == nil || !strings.Contains(err.Error(), "not valid UTF-8") {
			t.Errorf("%s: %v", line, err)
		}
	}
	env := map[string]string{"KMSD_NAME": latin1Name}
	if got := runWith(t, env, "config", "check"); got.code != cli.ExitUsage || !strings.Contains(got.err, "not valid UTF-8") {
		t.Errorf("KMSD_NAME: got %+v", got)
	}
}
