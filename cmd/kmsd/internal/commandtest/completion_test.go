package commandtest

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// wantCompleted presses Tab at the end of a line.
func (m *machine) wantCompleted(line, want string) {
	m.t.Helper()
	got := m.run(append([]string{"complete", "--"}, strings.Split(line, " ")...)...)
	if got.code != cli.ExitOK || got.err != "" || strings.Join(strings.Fields(got.out), " ") != want {
		m.t.Errorf("%q: got %+v, want %q", line, got, want)
	}
}

func TestTabCompletesNames(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newKey("pay/cards", appInput{})
		s.createSecrets("pay/db", "v", "pay/eu/db", "v", "pay/gone", "v", "a=b@c", "v", "--yes", "v")
		s.putParameter("/pay/url", s.key)
		s.putParameter("level", s.key)
		s.all(0, "secret delete pay/gone --yes", "team create pay --own pay/", "app create checkout --key shop",
			"app create ci --key shop --issuer "+firstIssuer+" --subject a")
		for line, want := range map[string]string{
			"key show ": "aws/ pay/ shop", "key show pay/": "pay/cards", "encrypt --key=alias/s": "--key=alias/shop",
			"secret get ": "a=b@c pay/", "secret get pay/": "pay/db pay/eu/", "run --secret=a=": "--secret=a=b@c", "secret get x": "",
			"key disable p": "pay/", "key list --prefix ": "aws/ pay/", "key list --prefix pay/": "", "app create x --delete-keys s": "",
			"secret find pay/": "pay/db pay/eu/", "secret find --value pay/": "",
			"secret undelete pay/g": "pay/gone",
			"parameter get ":        "/ level", "parameter get /": "/pay/", "parameter get /pay/": "/pay/url", "parameter get l": "level",
			"app show c": "checkout ci", "team show ": "pay",
			"secret get --region sa-east-1 ": "", "secret get --region=" + testRegion + " p": "pay/", "secret get --profile absent ": "",
			"secret get --endpoint $URL ": "", "audit search --data /absent --secret ": "",
		} {
			s.wantCompleted(line, want)
		}
		s.as(s.kmsd(0, "user create bob --team pay"), func() {
			s.wantCompleted("key show pay/", "pay/cards")
			s.wantCompleted("secret get pay/d", "pay/db")
		})
		s.asUserDenied(`["secretsmanager:ListSecrets"]`, func() { s.wantCompleted("secret get ", "") })
		s.asUserDenied(`["kms:ListAliases"]`, func() { s.wantCompleted("key show ", "") })
		for route, line := range map[string]string{"keys": "key show p", "secrets": "secret get p"} {
			s.withoutRoute("/v1/names/" + route)
			s.wantCompleted(line, "pay/")
		}
	})
}

func TestTabOffersOnlyPlainNamesInTime(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		flag := "secret get --endpoint " + s.proxyThrough(func(_ string, _ http.Handler, w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/v1/") { // as at AWS
				http.NotFound(w, r)
				return
			}
			select {
			case <-time.After(600 * time.Millisecond):
			case <-r.Context().Done():
			}
			w.Header().Set("Content-Type", "application/x-amz-json-1.1")
			fmt.Fprint(w, `{"NextToken":"more","SecretList":[{"Name":"a:b=c"},{"Name":"a b"},{"Name":"a'"},{"Name":"a\""},{"Name":"a$(id)"},`+
				`{"Name":"a*"},{"Name":"a\nb"},{"Name":"a\n"},{"Name":"a\tb"},{"Name":"=ls"},{"Name":"~"},{"Name":"a;b"},{"Name":"a\\"}]}`)
		})
		began := time.Now()
		s.wantCompleted(flag+" ", "a:b=c ...")
		s.wantCompleted("secret get --endpoint https://"+s.freeAddr()+" ", "")
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("it took %s", took)
		}
	})
}

func TestTabUsesOnlyStoredCredentials(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.createSecrets("db", "v")
		var calls atomic.Int32
		url := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			calls.Add(1)
			node.ServeHTTP(w, r)
		})
		dir := t.TempDir()
		config, ran := filepath.Join(dir, "config"), filepath.Join(dir, "ran")
		text := "[profile key]\naws_access_key_id=" + s.env["AWS_ACCESS_KEY_ID"] + "\naws_secret_access_key=" + s.env["AWS_SECRET_ACCESS_KEY"] +
			"\n[profile process]\ncredential_process=touch " + ran +
			"\n[profile role]\nsource_profile=key\nmfa_serial=device\nrole_arn=arn:aws:iam::" + s.account + ":role/r\n[profile none]\nregion=us-east-1\n"
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		defer func(env map[string]string) { s.env = env }(maps.Clone(s.env))
		s.env = map[string]string{"AWS_CONFIG_FILE": config, "AWS_REGION": testRegion, "KMSD_ENDPOINT": url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": url}
		for _, profile := range []string{"process", "role", "none"} {
			s.wantCompleted("secret get --profile "+profile+" ", "")
		}
		if _, err := os.Stat(ran); err == nil || calls.Load() > 0 {
			t.Errorf("the process has run (%v), or there were %d calls", err, calls.Load())
		}
		s.wantCompleted("secret get --profile key ", "db")
	})
}

func TestTabDoesNotRenewASignIn(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.administer("secret put shop/db --field A --generate")
		s.login(cli.ExitOK, "Saved", "")
		s.provider.behave(providerQuirks{})
		s.age(50 * time.Minute)
		s.wantCompleted("secret get s", "shop/")
		s.age(20 * time.Minute)
		s.wantCompleted("secret get s", "")
		s.provider.wantCalls(nil)
	})
}
