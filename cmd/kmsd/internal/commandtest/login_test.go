package commandtest

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestLogin(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, dir := newServedNode(t), t.TempDir()
		read := func(path string) string { text, _ := os.ReadFile(path); return string(text) }
		ca, _ := pem.Decode([]byte(read(n.created.CAFile)))
		url, fingerprint := n.env["AWS_ENDPOINT_URL"], fmt.Sprintf("%x", sha256.Sum256(ca.Bytes))
		n.want(cli.ExitOK, fingerprint+"\n", "", "ca", "--fingerprint")

		const others = "# work\n[default]\naws_access_key_id = AKIAOTHER\naws_secret_access_key = other\n"
		settings, secrets, linked := filepath.Join(dir, "config"), filepath.Join(dir, "credentials"), filepath.Join(t.TempDir(), "file")
		if os.WriteFile(linked, []byte(others), 0o644) != nil || os.Symlink(linked, secrets) != nil {
			t.Fatal("cannot write the credentials")
		}
		n.env = map[string]string{"AWS_CONFIG_FILE": settings, "AWS_SHARED_CREDENTIALS_FILE": secrets}
		key := n.created.AccessKeyID + "\n" + n.created.SecretAccessKey + "\n"
		login := func(code int, text, input string, args ...string) {
			t.Helper()
			got := n.runWithInput(input, append([]string{"login", url}, args...)...)
			if got.code != code || !strings.Contains(got.err+got.out, text) || strings.Contains(got.err+got.out, n.created.SecretAccessKey) {
				t.Fatalf("%q: got %+v, want exit code %d and %q", args, got, code, text)
			}
		}
		login(cli.ExitUsage, fingerprint, "yes\n"+key, "--yes")
		login(cli.ExitFailed, "not the confirmed one", key, "--fingerprint", fingerprint[:32])
		login(cli.ExitUsage, "needs one access key", "", "--fingerprint", fingerprint)
		login(cli.ExitRefused, "rejected the credentials", n.created.AccessKeyID+" wrong", "--fingerprint", fingerprint)
		login(cli.ExitUsage, "not a Region", key, "--fingerprint", fingerprint, "--region", "a\n[b]")
		login(cli.ExitUsage, "will lose its aws_access_key_id", key, "--fingerprint", fingerprint, "--profile", "default")
		if files, _ := os.ReadDir(dir); len(files) != 1 || read(secrets) != others {
			t.Fatalf("a failed login has written files: %v", files)
		}
		login(cli.ExitOK, "export AWS_PROFILE=kmsd\n", key, "--fingerprint", strings.ToUpper(fingerprint), "--region", "ap-south-1")
		saved := read(linked) + read(settings)
		login(cli.ExitOK, "Saved", key) // the CA is known now
		if info, _ := os.Stat(linked); !strings.HasPrefix(saved, others+"\n[kmsd]\n") || saved != read(linked)+read(settings) || info.Mode() != 0o600 {
			t.Errorf("the files have mode %v and:\n%s", info.Mode(), saved)
		}

		const from = ` +\(profile kmsd\)\n`
		n.want(cli.ExitOK, `Endpoint +`+url+from+`Principal +\S+:root`+from+`Region +ap-south-1`+from+`CA +\S+kmsd-ca-kmsd.pem`+from+`Admin reads +`+url+from+`Admin changes +\S+admin.sock +\(default\)\n`, "", "whoami", "--profile", "kmsd")
		n.want(cli.ExitOK, `(?s)ID .*`, "", "members", "--profile", "kmsd")
		n.env["AWS_PROFILE"] = "kmsd"
		if err := n.api().Call(t.Context(), "kms:CreateKey", nil, nil); err != nil {
			t.Fatal(err)
		}
		n.want(cli.ExitOK, `KEY ID.*\n.*Enabled.*\n`, "", "key", "list") // in the profile's Region
		n.want(cli.ExitOK, `KEY ID.*\n`, "", "key", "list", "--region", "us-east-1")
		n.asRoot()
		login(cli.ExitUsage, "needs one access key", "") // an empty pipe
		n.useKey("AKIAOTHER", "other")
		n.want(cli.ExitRefused, `(?s).*unknown +\(AWS_ACCESS_KEY_ID\).*`, `(?s).*rejected the credentials.*`, "whoami")
	})
}

func TestFindingTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newServedNode(t)
		const anything, noServer = `(?s).*`, `(?s)kmsd: no server is running .* ignore the endpoint from AWS_ENDPOINT_URL\n`
		for _, command := range []string{"status", "key list", "xks list", "token list", "config get", "audit search"} {
			n.want(cli.ExitOK, anything, anything, strings.Fields(command)...)
		}
		for _, command := range []string{
			"token create", "account create", "rotate-root", "leave --yes", "root-credential reset --yes", "config set throttle=off",
			"status --data /var/lib/kmsd", "status --endpoint=", "status --config " + os.DevNull,
		} {
			n.want(cli.ExitFailed, "", noServer, strings.Fields(command)...)
		}
		const local = `(?s)kmsd: using the local node in \S+ not the endpoint from AWS_ENDPOINT_URL;.*`
		n.want(cli.ExitOK, anything, local, "status", "--config", n.config)
		n.installed = t.TempDir() // only the package
		for _, command := range []string{"status", "key list", "audit search"} {
			n.want(cli.ExitOK, anything, anything, strings.Fields(command)...)
		}
		n.want(cli.ExitFailed, "", noServer, "rotate-root")
		n.settings = n.config // a node that is down
		n.want(cli.ExitFailed, "", local+"no server is running.*", "key", "list")
		n.want(cli.ExitOK, anything, "", "whoami")

		url := n.env["AWS_ENDPOINT_URL"]
		delete(n.env, "AWS_ENDPOINT_URL")
		n.env["KMSD_DATA"] = n.data
		n.want(cli.ExitUsage, "", `(?s)kmsd: no endpoint is set.*kmsd login.*`, "whoami")
		n.env["AWS_ENDPOINT_URL_SSM"] = url
		n.want(cli.ExitOK, `(?s).*\(AWS_ENDPOINT_URL_SSM\).*`, "", "whoami")
		n.env["AWS_PROFILE"] = "absent"
		n.want(cli.ExitOK, anything, "", "token", "list")
	})
}
