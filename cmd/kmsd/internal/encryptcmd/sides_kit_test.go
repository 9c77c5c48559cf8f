package encryptcmd_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alecthomas/kong"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

type obj = testkit.JSON

// A move runs commands in virtual time between two clusters with the same account ID and Region. The
// profiles of profilesOf lead to them, and the profile bare has no endpoint.
type move struct {
	*testing.T
	source, target *side
	network        memnet.Machine
	profiles       string
	openTerminal   func() (io.ReadWriteCloser, error) // nil for no terminal
}

// A side is a cluster behind a proxy that counts its calls.
type side struct {
	t       *testing.T
	cluster *testcluster.Cluster
	key     string // the ARN of alias/shop

	mu      sync.Mutex
	likeAWS bool // its ciphertexts are opaque, and have AWS's size and prefixes
	issued  int
	calls   map[string]int
	// after, if set, sees each response, and may change it or return the code of a refusal.
	after func(op string, in, out obj) string
}

func withMove(t *testing.T, test func(*move)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &move{T: t, network: memnet.New(1).Machine(0), profiles: filepath.Join(t.TempDir(), "config")}
		m.source = newSide(t)
		m.target = newSide(t)
		text := "[profile bare]\nregion = " + testkit.Region + "\n" + accessKey
		for name, s := range map[string]*side{"source": m.source, "target": m.target} {
			listener, err := m.network.Listen("127.0.0.1:0")
			m.must(err)
			server := &http.Server{Handler: s}
			go server.Serve(listener)
			t.Cleanup(func() {
				server.Close()
				time.Sleep(time.Second) // until the clients have noticed
			})
			text += profilesOf(name, "http://"+listener.Addr().String())
		}
		m.must(os.WriteFile(m.profiles, []byte(text), 0o600))
		test(m)
	})
}

const accessKey = "aws_access_key_id = id\naws_secret_access_key = secret\n"

// profilesOf returns a side's profiles. The one with its name has an access key.
func profilesOf(name, url string) string {
	return strings.NewReplacer("NAME", name, "URL", url, "REGION", testkit.Region, "KEY\n", accessKey).Replace(`[profile NAME]
endpoint_url = URL
region = REGION
KEY
[profile NAME-mfa]
endpoint_url = URL
region = REGION
source_profile = NAME
role_arn = arn:aws:iam::111122223333:role/mover
mfa_serial = NAME-phone
[profile NAME-sso]
endpoint_url = URL
region = REGION
sso_start_url = https://sso.invalid/start
sso_region = REGION
sso_account_id = 111122223333
sso_role_name = mover
[profile NAME-fips]
endpoint_url = URL
use_fips_endpoint = true
region = REGION
KEY
[profile NAME-services]
services = NAME
use_fips_endpoint = true
region = REGION
KEY
[services NAME]
kms =
  endpoint_url = URL
`)
}

const (
	mfaCode       = "024680"
	sessionLength = 2 * time.Minute
)

// assumeRole answers like AWS's STS for a role that needs MFA.
func assumeRole(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("TokenCode") != mfaCode {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>MultiFactorAuthentication failed</Message></Error></ErrorResponse>")
		return
	}
	fmt.Fprintf(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
<SessionToken>token</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`,
		kmsclient.NewToken(), time.Now().Add(sessionLength).UTC().Format(time.RFC3339))
}

func newSide(t *testing.T) *side {
	s := &side{t: t, cluster: testcluster.Start(t, testcluster.Options{Size: 1}), calls: map[string]int{}}
	s.key = s.newKey("shop")
	return s
}

func (s *side) newKey(alias string) string {
	key := s.must("CreateKey", obj{})["KeyMetadata"].(obj)["Arn"].(string)
	s.must("CreateAlias", obj{"AliasName": "alias/" + alias, "TargetKeyId": key})
	return key
}

// awsHeaders begin with AQICAH, AQIDAH and AQECAH in base64. The last passes for kmsd's.
var awsHeaders = [][41]byte{{1, 2, 2, 0, 0x78}, {1, 2, 3, 0, 0x78}, {1, 1, 2, 0, 0x78}}

func (s *side) do(op string, in obj) (obj, *awstypes.Error) {
	if text, ok := in["CiphertextBlob"].(string); ok && s.likeAWS {
		blob, _ := base64.StdEncoding.DecodeString(text)
		if len(blob) <= 41 || !slices.Contains(awsHeaders, [41]byte(blob)) {
			return nil, &awstypes.Error{Code: awstypes.CodeInvalidCiphertext}
		}
		in["CiphertextBlob"] = blob[41:]
	}
	out, refusal := s.cluster.Do(0, op, in)
	if text, ok := out["CiphertextBlob"].(string); ok && s.likeAWS {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.issued++
		blob, _ := base64.StdEncoding.DecodeString(text)
		out["CiphertextBlob"] = base64.StdEncoding.EncodeToString(slices.Concat(awsHeaders[s.issued%3][:], blob))
	}
	return out, refusal
}

func (s *side) must(op string, in obj) obj {
	s.t.Helper()
	out, refusal := s.do(op, in)
	if refusal != nil {
		s.t.Fatalf("%s: %v", op, refusal)
	}
	return out
}

func (s *side) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Amzn-Requestid", kmsclient.NewToken())
	if r.FormValue("Action") == "AssumeRole" {
		assumeRole(w, r)
		return
	}
	_, op, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
	var in obj
	if json.NewDecoder(r.Body).Decode(&in) != nil {
		return
	}
	s.mu.Lock()
	s.calls[op]++
	after := s.after
	s.mu.Unlock()
	out, refusal := s.do(op, in)
	if after != nil {
		if code := after(op, in, out); code != "" {
			refusal = &awstypes.Error{Code: code}
		}
	}
	if refusal != nil {
		w.WriteHeader(http.StatusBadRequest)
		out = obj{"__type": refusal.Code, "message": refusal.Message}
	}
	json.NewEncoder(w).Encode(out)
}

func (s *side) intercept(after func(op string, in, out obj) string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.after = after
}

// takeCalls returns the calls since it was last called.
func (s *side) takeCalls() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	calls := s.calls
	s.calls = map[string]int{}
	return calls
}

// stream runs a command line, and returns its exit code and standard error.
func (m *move) stream(ctx context.Context, line string, stdin io.Reader, stdout io.Writer) (int, string) {
	var tree struct {
		Encrypt encryptcmd.Encrypt `cmd:""`
		Decrypt encryptcmd.Decrypt `cmd:""`
		Rewrap  encryptcmd.Rewrap  `cmd:""`
	}
	var stderr bytes.Buffer
	std := cli.NewStreams(cli.Process{
		Stdin: stdin, Stdout: stdout, Stderr: &stderr, Network: m.network, OpenTerminal: m.openTerminal,
		Getenv: func(string) string { return "" }, Unsetenv: func(string) error { return nil },
		LoadAWSConfig: func(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
			options = append(options, config.WithSharedConfigFiles([]string{m.profiles}), config.WithSharedCredentialsFiles([]string{}))
			return config.LoadDefaultConfig(ctx, options...)
		},
	})
	command, err := kong.Must(&tree, kong.BindTo(ctx, (*context.Context)(nil))).Parse(strings.Fields(line + " --ca-bundle="))
	if err != nil {
		return cli.ExitUsage, err.Error()
	}
	if err := target.Run(ctx, std, command); err != nil {
		std.PrintError(err)
		return cli.ExitCode(err), stderr.String()
	}
	return 0, stderr.String()
}

// run checks a command's exit code and the texts on its standard error, and returns its standard output.
func (m *move) run(want int, line, stdin string, texts ...string) string {
	m.Helper()
	var stdout bytes.Buffer
	code, stderr := m.stream(m.Context(), line, strings.NewReader(stdin), &stdout)
	if code != want {
		m.Fatalf("%s: exit code %d, want %d:\n%s", line, code, want, cmp.Or(stderr, stdout.String()))
	}
	for _, text := range texts {
		if !strings.Contains(stderr, text) {
			m.Errorf("%s: want %q in:\n%s", line, text, stderr)
		}
	}
	for _, form := range []string{secret, base64.StdEncoding.EncodeToString([]byte(secret)), fmt.Sprintf("%x", secret)} {
		if strings.Contains(stdout.String()+stderr, form) {
			m.Errorf("%s has printed a plaintext", line)
		}
	}
	return stdout.String()
}

func (m *move) equal(got, want any) {
	m.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		m.Errorf("got %v, want %v", got, want)
	}
}

func (m *move) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}
