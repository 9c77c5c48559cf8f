package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/pod"
)

func hasFlag(command *kong.Node, name string) bool {
	return slices.ContainsFunc(command.Flags, func(f *kong.Flag) bool { return f.Name == name })
}

// withoutJSON lists the commands that need no --json, by the reason.
var withoutJSON = map[string][]string{
	"serves requests, and only logs":               {"server", "kubernetes run", "k8s-plugin", "disk serve", "ssh-agent"},
	"writes the format that another program reads": {"encrypt", "decrypt", "sign", "csr", "disk key", "credentials", "api", "completion", "man"},
	"leaves the output to the program":             {"run"},
	"only confirms what it did":                    {"logout", "app delete", "team delete", "disk remove", "kubernetes recover", "kubernetes restore"},
	"guides a person through init and join":        {"setup"},
}

func TestCommandsHaveJSON(t *testing.T) {
	t.Parallel()
	var exempt []string
	for _, commands := range withoutJSON {
		exempt = append(exempt, commands...)
	}
	for _, command := range commandModel().Leaves(true) {
		if !hasFlag(command, "json") && !slices.Contains(exempt, command.Path()) {
			t.Errorf("kmsd %s needs --json, or a reason in withoutJSON", command.Path())
		}
	}
}

// destructive matches the commands that destroy data or take access away.
var destructive = regexp.MustCompile(`\b(delete|destroy|purge|remove|revoke|close|disable|leave|recover|rotate-recovery|recipients)\b|` +
	`\breset(-root|-policy)?$|^(restore|resume|repair-time)$`)

func TestDestructiveCommandsHaveYes(t *testing.T) {
	t.Parallel()
	for _, command := range commandModel().Leaves(true) {
		if (destructive.MatchString(command.Path()) || hasFlag(command, "finish")) && !hasFlag(command, "yes") {
			t.Errorf("kmsd %s needs cli.Confirmation", command.Path())
		}
	}
}

func TestFlagsHaveBothSpellings(t *testing.T) {
	t.Parallel()
	for _, command := range commandModel().Leaves(true) {
		for name, other := range otherSpelling {
			if !hasFlag(command, name) {
				continue
			}
			args := strings.Fields(command.Path() + " --" + other + " 111122223333")
			parsed, _ := kong.Trace(parserFor(args, newMachine(t).process(io.Discard, io.Discard)), args)
			if parsed.Error != nil || hasFlag(command, other) || parsed.Path[len(parsed.Path)-1].Flag.Name != name {
				t.Errorf("%q does not set --%s: %v", args, name, parsed.Error)
			}
		}
	}
}

func TestOfflineCommandsPrintJSON(t *testing.T) {
	t.Parallel()
	member := func(name, prefix, input string, args ...string) string {
		t.Helper()
		var out map[string]string
		got := newMachine(t).runWithInput(input, append(args, "--json")...)
		if err := json.Unmarshal([]byte(got.out), &out); err != nil || !strings.HasPrefix(out[name], prefix) {
			t.Fatalf("%q: got %+v, %v", args, got, err)
		}
		return out[name]
	}
	member("recipient", "age1kmsd", "", "age", "recipient", "--key=alias/shop")
	member("identity", "AGE-PLUGIN-", "", "age", "identity", "--account=111122223333")
	file := filepath.Join(t.TempDir(), "identity")
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	recipients, err := age.ParseRecipients(strings.NewReader(member("recoveryRecipient", "age1", "", "kubernetes", "identity", file)))
	if err != nil {
		t.Fatal(err)
	}
	var sealed bytes.Buffer
	armored := armor.NewWriter(&sealed)
	w, err := age.Encrypt(armored, recipients...)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(w, pod.CredentialFormat, "111122223333", "AKIAEXAMPLE", "a+b/c")
	w.Close()
	armored.Close()
	member("secretAccessKey", "a+b/c", sealed.String(), "kubernetes", "credential", "--recovery-identity", file)
}
