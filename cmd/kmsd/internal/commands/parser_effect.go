package commands

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// An effect is what a command does to its target. It decides what happens if the target is typed empty, or if
// the output is a closed pipe.
type effect int

const (
	reading    effect = iota // the empty target is accepted
	changing                 // it gets a warning
	destroying               // it is refused: the command deletes, disables, erases or rolls back
)

// commandEffects has every command with one of targetFlags, except api. flagEffects can raise the effect.
var commandEffects = map[effect][]string{
	reading: {
		"account list", "age plugin", "app list", "app show", "audit search", "audit tail", "audit verify",
		"backup compare", "ca", "config check", "config get", "console", "credentials", "csr", "decrypt",
		"disk key", "disk serve", "doctor", "encrypt", "explain", "k8s-plugin",
		"key list", "key policy", "key public", "key show", "kmip ca", "kmip client list", "kmip object list",
		"members", "parameter get", "parameter list", "policy review", "run",
		"secret diff", "secret get", "secret history", "secret list", "sign", "ssh-agent", "sso show", "status",
		"team list", "team show", "token list", "usage", "user blocked", "user list", "user report", "user show",
		"verify", "whoami", "xks list",
	},
	changing: {
		"account create", "app create", "app rotate", "app update", "backup create", "config set",
		"dev", "disk enroll", "disk rekey", "init", "join",
		"key alias", "key create", "key enable", "key import", "key move-values", "key reset-agreement",
		"key rotate", "key rotate-managed", "key share", "key undelete", "key update",
		"kmip client create", "kmip client renew", "kmip object create", "kmip rotate-ca", "kubernetes run",
		"login", "migrate aws", "migrate vault", "parameter put", "policy refresh", "restore-agreement", "rewrap", "rotate-ca", "rotate-root",
		"seal change", "secret put", "secret rotate", "secret undelete", "server", "setup", "sso setup", "stale-reads start",
		"team create", "team update", "token create", "unfence", "unseal",
		"user create", "user rotate", "user unblock", "user update", "xks create", "xks rotate", "xks set",
	},
	destroying: {
		"account close", "account purge", "account reset-root", "account revoke-sessions", "app delete", "app revoke",
		"backup recipients", "key delete", "key disable", "key reset-policy", "key retire-material", "key unshare", "kmip client revoke",
		"kubernetes recover", "kubernetes restore", "leave", "logout", "parameter delete",
		"recover", "remove-peer", "repair-time", "restore", "resume", "root-credential reset", "rotate-recovery",
		"secret delete", "secret rollback", "sso remove", "stale-reads stop", "team delete", "token revoke",
		"user block", "user delete", "xks delete",
	},
}

// flagEffects has the flags that raise a command's effect, by their first word, as in --remove-alias.
// An entry that begins with a command applies only to that one.
var flagEffects = map[string]effect{
	"set":     changing,
	"cancel":  destroying,
	"discard": destroying,
	"drop":    destroying,
	"finish":  destroying,
	"off":     destroying,
	"remove":  destroying,
	"reset":   destroying,
	"rotate":  destroying,

	"user rotate --invite": destroying,
}

// operationEffects has the beginnings of the names of kmsd api's operations. The others change something.
var operationEffects = map[effect]string{
	reading:    "BatchGet Decapsulate Decrypt Derive Describe Encapsulate Encrypt Generate Get List ReEncrypt Sign Validate Verify",
	destroying: "CancelRotate Delete Disable Disconnect Remove Reset Retire Revoke ScheduleKeyDeletion Stop Unlabel Untag UpdateSecretVersionStage",
}

// effectOf returns the effect of the selected command with its flags.
func effectOf(parsed *kong.Context) effect {
	if api, ok := parsed.Selected().Target.Addr().Interface().(interface{ OperationName() string }); ok {
		return effectOfOperation(api.OperationName())
	}
	command := parsed.Selected().Path()
	result := reading
	for listed, commands := range commandEffects {
		if slices.Contains(commands, command) {
			result = listed
		}
	}
	for _, flag := range parsed.Flags() {
		if !flag.Target.IsZero() {
			word, _, _ := strings.Cut(flag.Name, "-")
			result = max(result, flagEffects[word], flagEffects[command+" --"+word])
		}
	}
	return result
}

func isDryRun(parsed *kong.Context) bool {
	return slices.ContainsFunc(parsed.Flags(), func(flag *kong.Flag) bool { return flag.Name == "dry-run" && !flag.Target.IsZero() })
}

func effectOfOperation(name string) effect {
	for listed, prefixes := range operationEffects {
		for prefix := range strings.FieldsSeq(prefixes) {
			if strings.HasPrefix(name, prefix) {
				return listed
			}
		}
	}
	return changing
}
