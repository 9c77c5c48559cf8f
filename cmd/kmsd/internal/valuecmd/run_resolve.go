package valuecmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// maxEncryptedFile limits a file whose plaintext is held in memory.
const maxEncryptedFile = 64 << 20

// A resolver reads what a program gets.
type resolver struct {
	client    *kmsclient.Client
	policy    envelope.Policy
	values    map[valueName]stored // each is read once, so that its fields are of one version
	variables []variable
}

// resolve reads the variables of all flags, with up to atOnce concurrent calls.
func (c *Run) resolve(ctx context.Context, client *kmsclient.Client, atOnce int) ([]variable, error) {
	r := &resolver{client: client, policy: envelope.Policy{Keys: c.Key}, values: map[valueName]stored{}}
	if err := r.readValues(ctx, atOnce, c.valueNames()); err != nil {
		return nil, err
	}
	for _, name := range c.Secret {
		if err := r.addSecret(name); err != nil {
			return nil, err
		}
	}
	for _, path := range c.ParameterPath {
		if err := r.addPath(ctx, path); err != nil {
			return nil, err
		}
	}
	for i, text := range slices.Concat(c.Env, c.File) {
		parts := binding.FindStringSubmatch(text)
		source := parts[2] + ":" + parts[3]
		value, err := r.value(ctx, parts[2], parts[3])
		if err != nil {
			return nil, err
		}
		admitsField := i < len(c.Env) && slices.ContainsFunc(r.variables, func(v variable) bool { return v.isSelectedBy(systemRules, parts[1], source) })
		if isEmpty(value) && !admitsField { // the fields of --secret may be empty
			return nil, fmt.Errorf("%s is empty", source)
		}
		r.variables = append(r.variables, variable{name: parts[1], value: string(value), source: source, explicit: true, inFile: i >= len(c.Env)})
	}
	return r.variables, nil
}

// A valueName names a secret or a parameter.
type valueName struct{ kind, name string }

// valueNames lists the secrets and single parameters of the flags, once each.
func (c *Run) valueNames() (names []valueName) {
	add := func(kind, name string) {
		if !slices.Contains(names, valueName{kind, name}) {
			names = append(names, valueName{kind, name})
		}
	}
	for _, name := range c.Secret {
		add("secret", name)
	}
	for _, text := range slices.Concat(c.Env, c.File) {
		parts := binding.FindStringSubmatch(text)
		kind, name := parts[2], parts[3]
		if kind == "secret" {
			name, _, _ = strings.Cut(name, "#")
		}
		if kind != "file" {
			add(kind, name)
		}
	}
	return names
}

// readSources reads the first source alone, so that the others find a working node and an open connection.
func readSources[Source, Result any](atOnce int, sources []Source, read func(Source) (Result, error)) ([]Result, error) {
	if len(sources) == 0 {
		return nil, nil
	}
	first, err := read(sources[0])
	if err != nil {
		return nil, err
	}
	others, err := kmsclient.ReadEach(atOnce, sources[1:], read)
	return append([]Result{first}, others...), err
}

// readValues fills in r.values.
func (r *resolver) readValues(ctx context.Context, atOnce int, names []valueName) error {
	values, err := readSources(atOnce, names, func(v valueName) (stored, error) {
		if v.kind == "parameter" {
			return getParameter(ctx, r.client, v.name)
		}
		return getSecret(ctx, r.client, v.name, nil)
	})
	if err != nil {
		return err
	}
	for i, name := range names {
		r.values[name] = values[i]
	}
	return nil
}

func (r *resolver) addSecret(name string) error {
	fields, err := r.values[valueName{"secret", name}].fields()
	if err != nil {
		return fmt.Errorf("%w\nTo put all of it into one variable, pass --env %s", err, safetext.ShellWord("VAR=secret:"+name))
	}
	if len(fields) == 0 {
		return fmt.Errorf("the secret %q has no fields", name)
	}
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		r.variables = append(r.variables, variable{name: field, value: fields[field], source: "secret:" + name})
	}
	return nil
}

var toUnderscores = strings.NewReplacer("/", "_", "-", "_", ".", "_")

func (r *resolver) addPath(ctx context.Context, path string) error {
	in, before := input{"Path": path, "Recursive": true, "WithDecryption": true}, len(r.variables)
	for page, err := range kmsclient.Pages[struct{ Parameters []parameterValue }](ctx, r.client, "ssm:GetParametersByPath", in) {
		if err != nil {
			return fmt.Errorf("reading the parameters below %q: %w", path, err)
		}
		for _, p := range page.Parameters {
			if isEmpty([]byte(p.Value)) {
				return fmt.Errorf("parameter:%s is empty", p.Name)
			}
			name := toUnderscores.Replace(strings.TrimPrefix(p.Name, strings.TrimSuffix(path, "/")+"/"))
			r.variables = append(r.variables, variable{name: strings.ToUpper(name), value: p.Value, source: "parameter:" + p.Name, path: path})
		}
	}
	if len(r.variables) == before {
		return fmt.Errorf("there is no parameter below %q", path)
	}
	return nil
}

func (r *resolver) value(ctx context.Context, kind, name string) ([]byte, error) {
	switch kind {
	case "parameter":
		return r.values[valueName{kind, name}].data, nil
	case "file":
		plaintext, err := cli.Interruptible(ctx, func() ([]byte, error) { return r.decrypt(ctx, name) })
		if err != nil {
			return nil, fmt.Errorf("decrypting %s: %w", name, err)
		}
		return plaintext, nil
	}
	name, field, hasField := strings.Cut(name, "#")
	secret := r.values[valueName{kind, name}]
	if !hasField {
		return secret.data, nil
	}
	return secret.field(field)
}

func (r *resolver) decrypt(ctx context.Context, path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > maxEncryptedFile {
		return nil, fmt.Errorf("it is larger than %d MiB", maxEncryptedFile>>20)
	}
	message, err := envelope.Open(io.LimitReader(f, maxEncryptedFile+1))
	if err != nil {
		return nil, err
	}
	if err := message.Unlock(ctx, r.client, r.policy); err != nil {
		return nil, err
	}
	var plaintext bytes.Buffer
	err = message.Decrypt(&plaintext)
	return plaintext.Bytes(), err
}
