package commandtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestLoginServesANewShell(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newServedNode(t)
		laptop := n.newLaptop()
		want := func(code int, pattern, line string) {
			t.Helper()
			n.wantPrinted(laptop.runWithInput(n.created.AccessKeyID+" "+n.created.SecretAccessKey, strings.Fields(line)...), code, pattern)
		}
		url := n.env["AWS_ENDPOINT_URL"]
		down := "https://" + n.freeAddr()
		laptop.env["AWS_DEFAULT_PROFILE"] = "other"
		exports := "unset AWS_DEFAULT_PROFILE\nexport AWS_PROFILE=kmsd\nexport AWS_SDK_LOAD_CONFIG=1 AWS_ENDPOINT_URL=" + down + ` AWS_CA_BUNDLE=\S+kmsd.pem NODE_EXTRA_CA_CERTS=\S+kmsd.pem\n$`
		want(cli.ExitOK, "calling Amazon.*"+exports, "login "+down+","+url+" --region eu-west-3 --ca-bundle "+n.created.CAFile)
		delete(laptop.env, "AWS_DEFAULT_PROFILE")

		for _, line := range []string{
			"whoami", "key create a", "encrypt --key a", "secret put a", "parameter list", "app list", "user list", "team list", "console", "audit search", "usage",
			"members", "ca", "token list", "account list", "xks list", "config get", "sso show", "policy review", "kmip client list", "kmip object list",
			"key move-values a", "key reset-agreement a",
		} {
			want(cli.ExitOK, "", line)
		}
		for _, line := range []string{"token create", "account create", "rotate-root", "config set throttle=off", "sso remove --yes", "key list --endpoint="} {
			got := laptop.run(strings.Fields(line)...)
			lacksTarget := strings.Contains(got.err, "--endpoint") || strings.Contains(got.err, "credentials: set AWS_ACCESS_KEY_ID")
			if got.code == cli.ExitOK || !lacksTarget {
				t.Errorf("%s has used the login: %+v", line, got)
			}
		}
		want(cli.ExitUsage, "add: --endpoint "+down+" --profile kmsd", "token create")
		enroll := "disk enroll " + t.TempDir() + "/tank.key --name tank --key a"
		want(cli.ExitFailed, "ignores your login.*--profile kmsd.*no Region", enroll)
		want(cli.ExitOK, "Created", enroll+" --profile kmsd")
		want(cli.ExitRefused, "--type signing --profile kmsd\n", "key public a --profile kmsd")
		if got := laptop.run("doctor", "--profile", "kmsd"); !strings.Contains(got.out, "voter") || strings.Contains(got.out, "kmsd setup") {
			t.Errorf("doctor has not checked the cluster: %+v", got)
		}
		for _, installed := range []string{t.TempDir(), ""} {
			laptop.installed, laptop.settings = installed, installed
			want(cli.ExitOK, "Enabled", "key list")
			want(cli.ExitOK, "allowed", "explain "+n.created.Account+" Decrypt a")
			if installed != "" {
				want(cli.ExitFailed, "no server is running", "members")
				want(cli.ExitOK, "using your login", "config get")
			}
		}
		want(cli.ExitOK, "Saved", "login --yes "+url+","+down)
		want(cli.ExitOK, "", "status")
		flags := "--endpoint " + url + " --profile kmsd"
		want(cli.ExitUsage, "add: "+flags, "sso remove")
		want(cli.ExitOK, "Single sign-on is off", "sso remove "+flags)
		want(cli.ExitOK, "Saved", "login "+url)
		want(cli.ExitOK, "Endpoint +"+url+" ", "whoami")

		for _, name := range []string{"KMSD_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS", "AWS_PROFILE", "AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE"} {
			laptop.env[name] = url
			want(cli.ExitUsage, "no AWS credentials|no endpoint|shared config profile", "whoami")
			delete(laptop.env, name)
		}

		const forAWS = "[default]\naws_access_key_id = AKIAOTHER\naws_secret_access_key = other\n"
		secrets := laptop.env["AWS_SHARED_CREDENTIALS_FILE"]
		mustWork(t, os.WriteFile(secrets, []byte(forAWS), 0o600))
		want(cli.ExitOK, "only with --profile kmsd", "login "+url)
		want(cli.ExitUsage, "pass --profile kmsd", "whoami")
		for _, line := range []string{"encrypt --key a", "rewrap --key a file", "rewrap --rows"} {
			want(cli.ExitUsage, "would call AWS KMS.*--profile kmsd.*--profile default", line)
			laptop.env["AWS_ENDPOINT_URL_SSM"] = url
			want(cli.ExitUsage, "would call AWS KMS.*AWS_ENDPOINT_URL_KMS", line)
			want(cli.ExitOK, "", "encrypt --key a --profile kmsd")
			delete(laptop.env, "AWS_ENDPOINT_URL_SSM")
		}
		want(cli.ExitFailed, "no Region", "encrypt --key a --profile default") // so it does not reach AWS
		message := filepath.Join(t.TempDir(), "message")
		want(cli.ExitOK, "", "encrypt --key a --profile kmsd -o "+message)
		want(cli.ExitFailed, "warning: this calls AWS KMS.*--profile kmsd.*not encrypted under an allowed key", "decrypt --account 999999999999 "+message)
		want(cli.ExitOK, "", "encrypt --key a --profile kmsd")

		want(cli.ExitUsage, "not from kmsd login", "logout --yes --profile default")
		want(cli.ExitUsage, "cannot be a profile", "logout --profile ../a")
		want(cli.ExitUsage, "only copy.*not confirmed", "logout")
		want(cli.ExitOK, "Logged out", "logout --yes")
		want(cli.ExitOK, "has no login", "logout")
		want(cli.ExitUsage, "no AWS credentials.*Endpoint +"+url, "whoami --profile kmsd")
		if text, _ := os.ReadFile(secrets); string(text) != forAWS+"\n[kmsd]\n" {
			t.Errorf("the credentials file has:\n%s", text)
		}
	})
}
