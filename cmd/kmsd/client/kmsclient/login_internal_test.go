package kmsclient

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoginIsFoundOnlyThroughTheGivenEnvironment(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	const settings = "[default]\nregion = eu-west-1\n[profile kmsd]\nendpoint_url = https://kms.invalid\n"
	dir := filepath.Join(home, ".aws")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "config"), []byte(settings), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		env  map[string]string
		want LoginState
	}{
		{map[string]string{"HOME": home}, LoginUsed},
		{nil, LoginIrrelevant},
		{map[string]string{"HOME": t.TempDir()}, LoginIrrelevant},
		{map[string]string{"HOME": home, "AWS_CONFIG_FILE": os.DevNull}, LoginIrrelevant},
	} {
		got := findLogin(t.Context(), Options{UseLogin: true, Getenv: func(name string) string { return c.env[name] }})
		if got != c.want {
			t.Errorf("%v: got %v, want %v", c.env, got, c.want)
		}
	}
}

func TestAdviceFitsTheKindOfCredentials(t *testing.T) {
	const (
		session = `echo '{"Version":1,"AccessKeyId":"ASIA","SecretAccessKey":"s"}' && true`
		signOn  = " credentials --cluster URL --profile p"
		command = "kmsd login https://kms.invalid --sso --profile p --device"
	)
	for _, c := range []struct{ process, profileFlag, code, want, unwanted string }{
		{session + signOn, "p", "UnrecognizedClientException", command, "access key"},
		{session + signOn, "p", "InvalidSignatureException", "clock", "--sso"},
		{session + signOn, "", "UnrecognizedClientException", "access key", "--sso"}, // the environment's key wins
		{session, "p", "UnrecognizedClientException", "access key", "--sso"},
		{"false" + signOn, "p", "", "no single sign-on session", "AWS_ACCESS_KEY_ID"},
		{"false", "p", "", "AWS_ACCESS_KEY_ID", "sign-on"},
	} {
		useEnvironment(t, "[profile p]\ncredential_process = "+c.process+"\n")
		t.Setenv("AWS_PROFILE", "p")
		dir := FindProfileFiles(os.Getenv).LoginDir("p")
		err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, SignInFile), []byte(`{"command":"`+command+`"}`), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		client := newClient(t, Options{Profile: c.profileFlag, Endpoints: []string{serve(t, failWith(400, c.code, ""))}})
		_, decryptErr := client.Decrypt(t.Context(), testKey, []byte("x"), nil)
		for _, err := range []error{decryptErr, client.Call(t.Context(), "secretsmanager:GetSecretValue", nil, nil)} {
			if CauseOf(err) != Misconfigured || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), c.unwanted) {
				t.Errorf("%+v: got %v", c, err)
			}
		}
	}
}
