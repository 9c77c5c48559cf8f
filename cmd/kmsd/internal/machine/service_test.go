package machine

import (
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server/config"
)

func mustWork(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func isAWSOrProxy(name string) bool {
	return (strings.HasPrefix(name, "AWS_") && name != "AWS_EC2_METADATA_DISABLED") || isProxy(name)
}

// setCallers replaces the process's variables for AWS and proxies with a list of NAME=VALUE.
func setCallers(t *testing.T, list string) {
	for name := range processVariables() {
		if isAWSOrProxy(name) {
			t.Setenv(name, "")
			mustWork(t, os.Unsetenv(name))
		}
	}
	t.Setenv("HOME", t.TempDir())
	for pair := range strings.FieldsSeq(list) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
}

// configWith returns the path of a configuration file, beside a seal.env with a list of NAME=VALUE.
func configWith(t *testing.T, list string) string {
	path := filepath.Join(t.TempDir(), "kmsd.yaml")
	if list != "" {
		mustWork(t, os.WriteFile(EnvironmentFile(path), []byte(strings.Join(strings.Fields(list), "\n")), 0o600))
	}
	return path
}

func streams() *cli.Streams { return cli.NewStreams(cli.CurrentProcess()) }

func TestVariablesOfTheService(t *testing.T) {
	const (
		services = "AWS_ACCESS_KEY_ID=service AWS_SECRET_ACCESS_KEY=s "
		callers  = "AWS_ACCESS_KEY_ID=caller AWS_SECRET_ACCESS_KEY=c AWS_SESSION_TOKEN=t "
		cluster  = "AWS_CA_BUNDLE=ca AWS_ENDPOINT_URL=cluster HTTPS_PROXY=office "
	)
	profiles, keys := filepath.Join(t.TempDir(), "config"), filepath.Join(t.TempDir(), "credentials")
	mustWork(t, os.WriteFile(profiles, []byte("[profile p]\nregion=a\nendpoint_url=b\nca_bundle=c\n"), 0o600))
	mustWork(t, os.WriteFile(keys, []byte("[default]\naws_access_key_id=service\n"), 0o600))
	withProfiles, withKeys := "AWS_CONFIG_FILE="+profiles+" ", "AWS_SHARED_CREDENTIALS_FILE="+keys+" "
	for name, c := range map[string]struct {
		role               Role
		file, caller, want string
	}{
		"no file":                         {Administrator, "", callers + cluster, callers + cluster},
		"an administrator's all go":       {Administrator, services, callers + cluster, services},
		"also for an instance role":       {Administrator, "AWS_REGION=r", callers + cluster, "AWS_REGION=r"},
		"also if a profile signs":         {Client, services, cluster, services},
		"a check in the same shell":       {Checker, services, callers + cluster, services},
		"the caller fills a gap":          {Checker, services, "AWS_ENDPOINT_URL_S3=s3 AWS_REGION=r", services + "AWS_ENDPOINT_URL_S3=s3 AWS_REGION=r"},
		"but not with a token":            {Checker, services, "AWS_SESSION_TOKEN=t AWS_PROFILE=p", services},
		"nor with half of a key":          {Checker, "AWS_SECRET_ACCESS_KEY=s", "AWS_ACCESS_KEY_ID=caller", "AWS_SECRET_ACCESS_KEY=s"},
		"a bucket's endpoint stays":       {Checker, services, callers + "AWS_ENDPOINT_URL_S3=s3", services + "AWS_ENDPOINT_URL_S3=s3"},
		"nothing overrides a profile":     {Checker, withProfiles, "AWS_CA_BUNDLE=ca AWS_REGION=r AWS_ENDPOINT_URL_S3=s3", withProfiles},
		"a key file has no endpoint":      {Administrator, withKeys, callers + "AWS_ENDPOINT_URL_KMS=kms", withKeys + "AWS_ENDPOINT_URL_KMS=kms"},
		"a role on the admin socket":      {Client, "AWS_ENDPOINT_URL_KMS=kms", callers + cluster, "AWS_ENDPOINT_URL_KMS=kms"},
		"nor the general endpoint":        {Checker, "AWS_ENDPOINT_URL=all", "AWS_ENDPOINT_URL_KMS=kms", "AWS_ENDPOINT_URL=all"},
		"nor the Region":                  {Checker, "AWS_DEFAULT_REGION=a", "AWS_REGION=b", "AWS_DEFAULT_REGION=a"},
		"nor the proxy":                   {Checker, "https_proxy=own", "HTTPS_PROXY=office NO_PROXY=*", "https_proxy=own"},
		"a repair without credentials":    {Repairer, services, "AWS_CONFIG_FILE=/dev/null", services},
		"credentials by hand":             {Repairer, services + "AWS_ENDPOINT_URL_KMS=kms", callers + "AWS_ENDPOINT_URL_KMS=other", callers + "AWS_ENDPOINT_URL_KMS=kms"},
		"without the service's token":     {Repairer, services + "AWS_SESSION_TOKEN=t", "AWS_ACCESS_KEY_ID=caller", "AWS_ACCESS_KEY_ID=caller"},
		"with the service's profiles":     {Repairer, "AWS_CONFIG_FILE=f", callers, callers + "AWS_CONFIG_FILE=f"},
		"and with their CA":               {Repairer, withProfiles, callers + "AWS_CA_BUNDLE=ca", callers + withProfiles},
		"a profile by hand":               {Repairer, services + "AWS_PROFILE=own", "AWS_PROFILE=p", "AWS_PROFILE=p"},
		"comments and quotes in the file": {Checker, `#AWS_PROFILE=a ;AWS_PROFILE=b AWS_REGION="r"`, "", "AWS_REGION=r"},
	} {
		t.Run(name, func(t *testing.T) {
			setCallers(t, c.caller)
			before := processVariables()
			var got []string
			mustWork(t, FindService(streams(), configWith(t, c.file), "", c.role).Do(func() error {
				for name, value := range processVariables() {
					if isAWSOrProxy(name) {
						got = append(got, name+"="+value)
					}
				}
				return nil
			}))
			want := strings.Fields(c.want)
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			if !maps.Equal(processVariables(), before) {
				t.Error("the caller has not got its variables back")
			}
		})
	}
}

// Stored data, such as a runbook, may run the comparison as the service's user, who cannot read the file.
func TestAdministratorWhoCannotReadTheFile(t *testing.T) {
	file := configWith(t, "")
	mustWork(t, os.Mkdir(EnvironmentFile(file), 0o700))
	for caller, want := range map[string]string{"": "", "AWS_ENDPOINT_URL_KMS=kms": "admin"} {
		setCallers(t, "AWS_ACCESS_KEY_ID=admin "+caller)
		if got := FindService(streams(), file, "", Administrator).own["AWS_ACCESS_KEY_ID"]; got != want {
			t.Errorf("with %q, the seal gets the key %q, want %q", caller, got, want)
		}
	}
}

func TestOtherBucketByHand(t *testing.T) {
	setCallers(t, "AWS_ACCESS_KEY_ID=caller AWS_REGION=r AWS_ENDPOINT_URL_S3=s3")
	profiles := filepath.Join(t.TempDir(), "config")
	mustWork(t, os.WriteFile(profiles, []byte("[profile seal]\nregion=a\nendpoint_url=b\n"), 0o600))
	own := FindService(streams(), configWith(t, "AWS_CONFIG_FILE="+profiles), "", Checker).ForRestore().own
	if own["AWS_ACCESS_KEY_ID"] != "caller" || own["AWS_REGION"] != "r" || own["AWS_ENDPOINT_URL_S3"] != "s3" {
		t.Errorf("got %q", own.only(isAWSOrProxy))
	}
}

// A refuser is a KMS, a bucket or a proxy that notes the host and the access key of each request.
type refuser struct{ requests []string }

func (r *refuser) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	_, credential, _ := strings.Cut(request.Header.Get("Authorization"), "Credential=")
	key, _, _ := strings.Cut(credential, "/")
	r.requests = append(r.requests, request.Host+" "+key)
	w.WriteHeader(http.StatusForbidden)
}

// callBoth calls a KMS seal and a bucket, and returns their errors.
func callBoth(t *testing.T, s *Service) (sealErr, bucketErr error) {
	cfg := &config.Config{Seal: "awskms:alias/seal", Backup: config.Backup{Dir: "s3://backups"}}
	s.Apply(t.Context(), cfg)
	sealer, sealErr := cfg.OpenSeal(t.Context(), false)
	if sealErr == nil {
		_, sealErr = sealer.Seal(t.Context(), make([]byte, 32), seal.Binding{Purpose: "test", Node: "n"})
	}
	store, bucketErr := cfg.Backup.Store(t.Context())
	if bucketErr == nil {
		_, bucketErr = store.List(t.Context(), "")
	}
	return sealErr, bucketErr
}

const serviceKey = "AWS_ACCESS_KEY_ID=service AWS_SECRET_ACCESS_KEY=s AWS_REGION=us-east-1 AWS_MAX_ATTEMPTS=1 "

// The SDK and net/http read these variables at other times than while the configuration loads.
func TestEndpointsAndProxyOfTheService(t *testing.T) {
	var own, office refuser
	proxy, other := httptest.NewServer(&own), httptest.NewServer(&office)
	defer proxy.Close()
	defer other.Close()
	setCallers(t, fmt.Sprintf("AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=a AWS_ENDPOINT_URL=%s HTTP_PROXY=%[1]s HTTPS_PROXY=%[1]s", other.URL))
	file := configWith(t, serviceKey+"AWS_ENDPOINT_URL_KMS=http://kms.invalid AWS_ENDPOINT_URL_S3=http://s3.invalid HTTP_PROXY="+proxy.URL+" HTTPS_PROXY="+proxy.URL)

	sealErr, bucketErr := callBoth(t, FindService(streams(), file, "", Administrator))
	if want := []string{"kms.invalid service", "s3.invalid service"}; !slices.Equal(own.requests, want) || office.requests != nil {
		t.Errorf("the service's proxy got %q, want %q; the administrator's got %q", own.requests, want, office.requests)
	}
	for _, err := range []error{sealErr, bucketErr} {
		if text := fmt.Sprint(err); !strings.Contains(text, "403") || strings.Count(text, EnvironmentFile(file)) != 1 {
			t.Errorf("the error must name the cause, and the file once: %v", err)
		}
	}
}

func TestSystemCAsOfTheService(t *testing.T) {
	var own refuser
	server := httptest.NewTLSServer(&own)
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	mustWork(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	setCallers(t, "")
	for _, variable := range []string{"SSL_CERT_FILE=" + ca, "SSL_CERT_DIR=" + filepath.Dir(ca)} {
		own.requests = nil
		sealErr, _ := callBoth(t, FindService(streams(), configWith(t, serviceKey+"AWS_ENDPOINT_URL="+server.URL+" "+variable), "", Checker))
		if len(own.requests) != 2 {
			t.Errorf("%s: %v", variable, sealErr)
		}
	}
	if response, err := http.Get(server.URL); err == nil {
		response.Body.Close()
		t.Error("the command's own calls trust the service's CA")
	}
}

func TestFailureNamesTheOriginOfTheVariables(t *testing.T) {
	withFile, withoutFile := configWith(t, "AWS_REGION=r"), configWith(t, "")
	for _, c := range []struct{ file, caller, want string }{
		{withFile, "", "failed. This ran with the variables in " + EnvironmentFile(withFile)},
		{withoutFile, "", "without " + EnvironmentFile(withoutFile)},
		{withFile, "AWS_PROFILE=p", "the AWS credentials that you passed"},
		{configWith(t, "AWS_CONFIG_FILE=/missing"), "", "cannot read the AWS_CONFIG_FILE /missing: no such file"},
		{"", "", "the server's environment variables"},
		{withoutFile, "KMSD_POD_TOKEN_FILE=/token", ""},
	} {
		setCallers(t, c.caller)
		s, cause := FindService(streams(), c.file, "", Repairer), errors.New("failed")
		err := s.Do(func() error { return s.Do(func() error { return cause }) })
		if !errors.Is(err, cause) || !strings.Contains(err.Error(), c.want) || (c.want == "" && err != cause) {
			t.Errorf("got %q, want %q", err, c.want)
		}
	}
}

func TestUnitAndFileMustAgree(t *testing.T) {
	bin := t.TempDir()
	for _, c := range []struct {
		variables, setting string
		want               error
	}{
		{"A=b", "EnvironmentFile=FILE", nil},
		{"A=b", "EnvironmentFile = -FILE*", nil},
		{"A=b", "EnvironmentFile=%E/kmsd/seal.env", nil},
		{"A=b", "EnvironmentFile=FILE\nEnvironmentFile=", errEnvironmentUnused},
		{"", "EnvironmentFile=FILE", ErrEnvironmentMissing},
		{"", "EnvironmentFile=-FILE", nil},
		{"", "", nil},
	} {
		file := configWith(t, c.variables)
		unit := "LoadState=loaded --config " + file + "\n" + strings.ReplaceAll(c.setting, "FILE", EnvironmentFile(file))
		mustWork(t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\necho '"+unit+"'\n"), 0o755))
		if err := NewHost(bin).CheckEnvironmentFile(t.Context(), file); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
		if err := NewHost("").CheckEnvironmentFile(t.Context(), file); err != nil {
			t.Errorf("without systemd: %v", err)
		}
	}
}
