package commandtest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// samples are the commands whose JSON is pinned by running them, in this order. @ is a directory.
var samples = [][2]string{
	{"key create", "a"}, {"key import", "b @/material"}, {"key rotate", "a --every 90d"}, {"key public", "signer"}, {"key alias", "b c"},
	{"key update", "a --tag k=v"}, {"key policy", "a"}, {"key alias", "a c --move --yes"},
	{"secret put", "s --key a --file @/material"}, {"secret put", "s --file @/policy --replace"}, {"secret get", "s"}, {"secret list"},
	{"secret history", "s"}, {"secret rollback", "s"}, {"secret delete", "s --yes"}, {"secret undelete", "s"},
	{"secret put", "f --field a --generate"}, {"secret edit", "f"},
	{"secret rotate", "f --field a --every 1d"}, {"secret diff", "f"}, {"secret diff", "f s --to AWSPREVIOUS"}, {"secret list"},
	{"secret diff", "f f --same"}, {"secret diff", "f f --prefixes"}, {"secret find", "f --field a"},
	{"parameter put", "/p --key a --file @/material"}, {"parameter get", "/p"}, {"parameter list"},
	{"key rotate", "a"}, {"key retire-material", "a --yes"},
	{"key show", "a"}, {"key disable", "a --yes"}, {"key delete", "a --yes"}, {"key show", "a"}, {"key undelete", "a"}, {"key enable", "a"},
	{"key retire-material", "a --undo --yes"}, {"key create", "many/a"}, {"key disable", "many/ --yes"},
	{"parameter delete", "/p --yes"}, {"verify", "--key signer --signature @/signature @/material"}, {"rewrap", "--key a @/encrypted"},
	{"app create", "a --key a"}, {"app update", "a --secret s"}, {"app rotate", "a"}, {"app show", "a"}, {"app list"},
	{"app revoke", "a --yes"}, {"policy refresh", "--yes"},
	{"team create", "t --key a --require-claim amr=mfa"}, {"team update", "t --read-secrets s"}, {"user create", "u --team t"},
	{"app update", "a --team t --yes"}, {"app show", "a"}, {"team show", "t"}, {"team list"},
	{"key share", "shop --user u --admin"}, {"key show", "shop"}, {"user show", "u"}, {"key unshare", "shop --user u"},
	{"user update", "u --auditor"}, {"user rotate", "u"}, {"user show", "u"}, {"user list"},
	{"user report", "u"}, {"user delete", "u --yes"},
	{"user create", "f --exact --auditor"}, {"team create", "e --exact --key a/"}, {"app create", "e --exact --key a/"},
	{"user block", "u --issuer https://gone.invalid --force --yes"}, {"user blocked"}, {"user unblock", "u --issuer https://gone.invalid"},
	{"age recipient", "--key a"}, {"age identity"}, {"kubernetes identity", "@/identity"}, {"policy check", "@/policy"},
	{"console"}, {"whoami"}, {"login", "URL"},
}

func TestOfferedSamples(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		dir, today := t.TempDir(), facts{}
		fill := strings.NewReplacer("@", dir, "URL", s.env["AWS_ENDPOINT_URL"]).Replace
		for name, text := range map[string]string{"material": strings.Repeat("ab", 32), "policy": s.allowing("kms:Decrypt")} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s.env["EDITOR"] = "echo b=1 >>"
		s.env["AWS_CONFIG_FILE"], s.env["AWS_SHARED_CREDENTIALS_FILE"] = fill("@/config"), fill("@/credentials")
		for _, line := range []string{"key create signer --type signing", "sign --key signer -o @/signature @/material", "encrypt --key shop -o @/encrypted"} {
			s.line(0, "x", fill(line))
		}
		for name, text := range map[string]string{"outdated": s.editionText("writer-2"), "edited": s.allowing("kms:Decrypt")} {
			s.app(0, "create "+name+" --no-rights")
			s.storePolicy(s.appPolicy(name), text)
		}
		for _, sample := range samples {
			got := s.line(0, s.created.AccessKeyID+" "+s.created.SecretAccessKey, sample[0]+" --json "+fill(sample[1]))
			var printed any
			if err := json.Unmarshal([]byte(got.out), &printed); err != nil {
				t.Errorf("%s: %v", sample[0], err)
			}
			addSample(today, "kmsd "+sample[0], printed)
		}
		wantOffered(t, "samples", today)
	})
}

// addSample leaves out "incomplete", which depends on the progress of the audit log's index.
func addSample(f facts, path string, value any) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		delete(value, "incomplete")
		for name, member := range value {
			if strings.HasPrefix(name, "arn:") {
				name = "*"
			}
			addSample(f, path+"."+name, member)
		}
	case []any:
		for _, item := range value {
			addSample(f, path+"[]", item)
		}
	default:
		addValue(f, path, reflect.TypeOf(value), "")
	}
}
