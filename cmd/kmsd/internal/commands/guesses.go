package commands

import (
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// guesses has hints for the words of the AWS CLI, Vault, gh and gcloud. They are not aliases: the command line still fails.
//
// A pattern matches the first words of a command line, or a command and its unknown flag. The first match wins.
// Hints are constant, so that they cannot repeat a secret.
var guesses = []struct{ pattern, hint string }{
	{`create-key|kms (create-key|keys create)|key (new|add|generate)`, "To create a key: kmsd key create NAME"},
	{`list-keys|kms (list-keys|list-aliases|keys list)`, "To list keys and their aliases: kmsd key list"},
	{`kms (describe-key|keys describe)|key (describe|view|get|read|info|versions)`, "To see a key and its rotation: kmsd key show KEY"},
	{`kms schedule-key-deletion|key (destroy|rm|remove)`, "To delete a key: kmsd key delete KEY"},
	{`kms get-public-key|key export`, "Secret key material cannot be exported. To print a public key: kmsd key public KEY"},
	{`kms get-key-policy|key policy (get|show|read)`, "To print a key's policy: kmsd key policy KEY"},
	{`kms put-key-policy|key policy (put|set|write)`, "To replace a key's policy: kmsd key policy KEY --set FILE"},
	{`(kms|key|transit) decrypt|write transit/decrypt/\S*`, "To decrypt: kmsd decrypt FILE"},
	{`(kms|key) encrypt|transit|write transit/\S*`, "To encrypt: kmsd encrypt --key KEY FILE\nTo create the key: kmsd key create NAME"},
	{`(key )?grants?`, "To let others use a key: kmsd key share KEY --app NAME\nFor a KMS grant: kmsd api CreateGrant JSON"},
	{`random`, `To get random bytes: kmsd api GenerateRandom '{"NumberOfBytes":32}'`},
	{`(key )?data-?key`, `To get a data key: kmsd api GenerateDataKey '{"KeyId":"alias/NAME","KeySpec":"AES_256"}'`},
	{`key create --(key-spec|spec|algorithm)`, "To choose the key spec: kmsd key create NAME --type RSA_4096"},
	{`key create --(key-usage|purpose)`, "To choose the use: kmsd key create NAME --type rsa --usage encrypt"},
	{`kms enable-key-rotation|key (create|update|rotate) --(rotate|rotation\S*)|key rotate --enable`, "To rotate a key automatically: kmsd key rotate KEY --every 1y"},
	{`key rotate --disable`, "To end automatic rotation: kmsd key rotate KEY --off"},
	{`key update --(enable|disable)`, "To enable a key: kmsd key enable KEY\nTo disable it: kmsd key disable KEY"},
	{`key list --all`, "To list all keys of a Region: kmsd key list --limit 0"},

	{`kv get|read|secret (show|view|read)|secrets versions access|secretsmanager get-secret-value`, "To print a secret: kmsd secret get NAME"},
	{`kv (put|patch)|write|secrets? (create|set|add)|secretsmanager (create-secret|put-secret-value)`, "To store a secret: kmsd secret put NAME --file FILE"},
	{`kv delete|secret (destroy|rm|remove)|secretsmanager delete-secret`, "To delete a secret: kmsd secret delete NAME"},
	{`secret restore|secretsmanager restore-secret`, "To cancel a secret's deletion: kmsd secret undelete NAME"},
	{`env|exec|agent`, "To give a program its secrets: kmsd run --secret NAME -- PROGRAM"},
	{`kv metadata|secrets? (versions|describe)`, "To list a secret's versions: kmsd secret history NAME"},
	{`kv|secretsmanager list-secrets|secret list --all`, "To list all secrets: kmsd secret list"},
	{`ssm get-parameter|parameter (show|view|read)`, "To print a parameter: kmsd parameter get NAME"},
	{`ssm put-parameter|parameter (create|set|add)`, "To store a parameter: kmsd parameter put NAME --file FILE"},
	{`kms|secretsmanager|ssm`, "To send any call of AWS's API: kmsd api OPERATION JSON"},
	{`api (-f|-F|--field|--raw-field|--input|--cli-input-json)`, "The request is one JSON object, as an argument or on standard input: kmsd api OPERATION JSON"},

	{`auth login|configure`, "To sign in: kmsd login URL"},
	{`sso login|login --web`, "To sign in with a browser: kmsd login URL --sso"},
	{`auth (logout|revoke)`, "To sign out: kmsd logout"},
	{`auth|sts get-caller-identity|token lookup`, "To see who you are: kmsd whoami"},
	{`iam|invite|user (add|invite)`, "To give a person access: kmsd user create NAME --team TEAM --invite"},
	{`user (rm|remove)`, "To delete a user: kmsd user delete NAME"},
	{`team add`, "To create a team: kmsd team create TEAM --key KEY\nTo add a member: kmsd user update NAME --team TEAM"},
	{`team members`, "To see a team's members: kmsd team show TEAM"},
	{`account create (--name|[^-]\S*)`, "An account has a 12-digit ID and no name: kmsd account create --account-id ID"},
	{`logs?|cloudtrail|audit (logs?|list)`, "To see who did what: kmsd audit search"},
	{`audit (search|tail) --app`, "To see an application's calls: kmsd audit search --principal NAME"},
	{`audit search --all`, "To see all records: kmsd audit search --limit 0"},
	{`audit search (-f|--follow)`, "To follow new records, on a node: kmsd audit tail"},
	{`audit tail --(endpoint|profile)`, "Only a node can follow its log. From elsewhere: kmsd audit search --since=-10m"},
	{`dev (-p|--port|--host)|server (-d|--dev)`, "To run a development cluster at an address: kmsd dev --listen 127.0.0.1:9400"},
}

// flagGuesses has hints for every command that has the right flag.
var flagGuesses = []struct {
	typed      []string
	flag, hint string
}{
	{[]string{"--jq", "--query", "--format", "--output"}, "json", "For output that a program such as jq can read, use --json"},
	{[]string{"--endpoint-url", "--address"}, "endpoint", "Name the cluster's URL with --endpoint"},
	{[]string{"--key-id", "--kms-key-id"}, "key", "Name the key with --key"},
	{[]string{"--encryption-context"}, "context", "Pass each entry of the context with --context"},
}

// hintFor returns the hint for a command line that the parser has followed as far as node, or "".
// problem is the parser's message, without its suggestion.
func hintFor(node *kong.Node, args []string, problem string) string {
	if flag, isFlag := strings.CutPrefix(problem, "unknown flag "); isFlag {
		return hintForFlag(node, flag)
	}
	if strings.HasPrefix(problem, "unexpected argument ") {
		return hintForLine(strings.Join(args, " "))
	}
	return ""
}

func hintForFlag(node *kong.Node, typed string) string {
	for _, guess := range flagGuesses {
		hasFlag := slices.ContainsFunc(node.Flags, func(f *kong.Flag) bool { return f.Name == guess.flag })
		if hasFlag && slices.Contains(guess.typed, typed) {
			return guess.hint
		}
	}
	return hintForLine(node.Path() + " " + typed)
}

func hintForLine(line string) string {
	for _, guess := range guesses {
		if regexp.MustCompile(`^(` + guess.pattern + `)( |$)`).MatchString(line) {
			return guess.hint
		}
	}
	return ""
}
