package commandtest

import (
	"crypto/tls"
	"encoding/base64"
	"net/http"
	"net/http/httputil"
	"regexp"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestVerifyRefusesADisabledKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key create release --type signing")
		files := " --signature " + testtext.WriteFile(t, s.line(0, "hello", "sign --key release").out) + " " + testtext.WriteFile(t, "hello")
		s.line(0, "", "verify --key release"+files, "is valid")
		s.line(0, "", "key disable release --yes")
		refused := s.line(1, "", "verify --key release"+files, "Disabled", "--public-key")
		s.wantAbsent(refused, "is valid")

		advice := regexp.MustCompile(`key public .*`).FindString(refused.err)
		s.line(0, "", "verify --public-key "+testtext.WriteFile(t, s.line(0, "", advice).out)+files, "is valid")

		app := s.app(0, "create job --no-rights")
		policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:GetPublicKey","Resource":"*"}}`
		s.do("iam:PutUserPolicy", appInput{"UserName": "job", "PolicyName": "public", "PolicyDocument": policy}, nil)
		s.as(app, func() { s.line(0, "", "verify --key release"+files, `^The signature is valid.\n$`) })
	})
}

func TestVerifyDoesNotTakeAnotherKeysState(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		signing := appInput{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"}
		stolen, replacement := s.newKey("release", signing), s.newKey("next", signing)
		signature := testtext.WriteFile(t, s.line(0, "hello", "sign --key release").out)
		s.do("kms:DisableKey", appInput{"KeyId": stolen}, nil)
		s.beforeEach("DescribeKey", func() {
			s.do("kms:UpdateAlias", appInput{"AliasName": "alias/release", "TargetKeyId": replacement}, nil)
		})
		s.line(1, "", "verify --key release --signature "+signature+" "+testtext.WriteFile(t, "hello"), "has just moved")
	})
}

// beforeEach calls act before each call of a KMS operation that a later command makes.
func (s *appSite) beforeEach(operation string, act func()) {
	transport := s.transport()
	transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	server := &http.Server{Handler: &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "https", s.testNode.api
		if r.In.Header.Get("X-Amz-Target") == "TrentService."+operation {
			act()
		}
	}}}
	listener := s.listen()
	go server.Serve(listener)
	s.t.Cleanup(func() { server.Close() })
	s.env["AWS_ENDPOINT_URL"] = "http://" + listener.Addr().String()
}

func TestVerifyReadsTransitSignatures(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key create release --type signing")
		signature := "vault:v12:" + base64.StdEncoding.EncodeToString([]byte(s.line(0, "hello", "sign --key release").out))
		for _, text := range []string{
			signature + "\n",
			`{"data": {"key_version": 12, "signature": "` + signature + `"}}`,
			"Key            Value\n---            -----\nkey_version    12\nsignature      " + signature + "\n",
		} {
			verify := "verify --key release --signature " + testtext.WriteFile(t, text)
			s.line(0, "", verify+" "+testtext.WriteFile(t, "hello"), "is valid")
			s.line(1, "", verify+" "+testtext.WriteFile(t, "other"), "not valid for this file")
		}
	})
}
