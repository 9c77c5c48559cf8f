package commandtest

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestSearchAndUsageWithinAccount(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newServedNode(t)
		search := func(flags, want string) {
			t.Helper()
			time.Sleep(2 * time.Second)
			got, names := n.run(strings.Fields("audit search "+flags)...), ""
			for _, match := range regexp.MustCompile(`"eventName":"(\w+)"`).FindAllStringSubmatch(got.out, -1) {
				names += match[1] + " "
			}
			if got.code != cli.ExitOK || !regexp.MustCompile("^"+want+"$").MatchString(names) {
				t.Errorf("%s: got %q, exit code %d, %s", flags, names, got.code, got.err)
			}
		}
		n.aliasNewKey("kms:CreateAlias")
		n.iam("CreateUser", "UserName", "shop")
		search("--key shop", "CreateAlias CreateKey ")
		search("--key shpo", "")

		var root struct{ AccessKeyID, SecretAccessKey string }
		if err := json.Unmarshal([]byte(n.ask("account", "create", "--account=444455556666", "--json").out), &root); err != nil {
			t.Fatal(err)
		}
		n.env["AWS_ACCESS_KEY_ID"], n.env["AWS_SECRET_ACCESS_KEY"] = root.AccessKeyID, root.SecretAccessKey
		for _, action := range []string{"kms:CreateAlias", "kms:UpdateAlias"} {
			n.aliasNewKey(action)
			time.Sleep(time.Second)
			for range 30 {
				n.callAPI("kms:Encrypt", kmsclient.Input{"KeyId": "alias/shop", "Plaintext": []byte("x")}, nil)
			}
			time.Sleep(time.Second)
		}
		search("--key shop", "(Encrypt ){30}UpdateAlias CreateKey (Encrypt ){30}CreateAlias CreateKey ")
		search("--operation encrypt --principal root --limit 55", "(Encrypt ){55}")
		search("--key shop --operation CreateKey --since -1h", "(CreateKey ){2}")
		search("--until -1h", "")
		search("--refused", "") // the searches were neither denied nor throttled
		search("--key shpo", "")
		search("--refused", "DescribeKey SearchEvents ")
		search("--denied", "")
		n.want(cli.ExitRefused, "", "kmsd: only operators .*\n", "audit", "search", "--account", n.created.Account)
		n.want(cli.ExitOK, `ACCOUNT.*\n444455556666 .*\n`, "Reporting only your own account.\n", "usage")

		var user struct {
			AccessKey struct{ AccessKeyId, SecretAccessKey string }
		}
		n.callAPI("iam:CreateUser", kmsclient.Input{"UserName": "ann"}, nil)
		n.callAPI("iam:CreateAccessKey", kmsclient.Input{"UserName": "ann"}, &user)
		n.env["AWS_ACCESS_KEY_ID"], n.env["AWS_SECRET_ACCESS_KEY"] = user.AccessKey.AccessKeyId, user.AccessKey.SecretAccessKey
		n.want(cli.ExitRefused, "", "(?s).*cloudtrail:LookupEvents.*", "audit", "search")
		n.want(cli.ExitRefused, "", "(?s).*kmsd:GetAccountUsage.*", "usage")
	})
}

func TestAuditTailFindsTheDirectory(t *testing.T) {
	t.Parallel()
	m, data := newMachine(t), t.TempDir()
	m.env["KMSD_DATA"] = data
	other := filepath.Join(data, "other")
	for want, args := range map[string][]string{
		filepath.Join(data, "audit"): nil, other: {other}, other + "2": {"--config", testtext.WriteFile(t, "audit: {dir: "+other+"2}\n")},
	} {
		got := m.run(append([]string{"audit", "tail"}, args...)...)
		if !strings.Contains(got.err, want+":") || !strings.Contains(got.err, "kmsd audit search --endpoint") {
			t.Errorf("%q: got %+v", args, got)
		}
	}
}
