package migratecmd_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/migratecmd"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

type obj = testkit.JSON

const (
	fromAWS = "aws --from-profile source --yes "
	// The sides are Regions of one node.
	source       = "eu-west-1"
	otherSource  = "eu-west-2"
	targetRegion = testkit.Region
)

// A rig runs the command in virtual time, on a simulated network, through a proxy to the node.
type rig struct {
	*testing.T
	cluster            *testcluster.Cluster
	aws                *testcluster.Cluster // set by withAWS
	network            memnet.Machine
	dialer             cli.Network // of commands
	node               http.Handler
	endpoint, profiles string
	env                map[string]string
	stdin              io.Reader
	stderr             io.Writer // may be nil

	mu      sync.Mutex
	handler http.HandlerFunc
}

func withRig(t *testing.T, test func(*rig)) {
	t.Parallel()
	network := memnet.New(1)
	testcluster.Run(t, testcluster.Options{Size: 1, Network: network}, func(t *testing.T, c *testcluster.Cluster) {
		r := &rig{T: t, cluster: c, network: network.Machine(1), profiles: filepath.Join(t.TempDir(), "config")}
		r.dialer = r.network
		r.node = r.proxyTo(c)
		r.intercept(r.node.ServeHTTP)
		r.endpoint = r.serve(r.dispatch)
		r.check(os.WriteFile(r.profiles, fmt.Appendf(nil, profiles, r.endpoint, source, testkit.AccessKey, testkit.RootSecret), 0o600))
		c.Must(0, "CreateAlias", obj{"AliasName": "alias/shop", "TargetKeyId": c.NewKey(0)})
		test(r)
	})
}

const profiles = `[profile source]
endpoint_url = %[1]s
region = %[2]s
aws_access_key_id = %[3]s
aws_secret_access_key = %[4]s
[profile mfa]
endpoint_url = %[1]s
region = %[2]s
source_profile = source
role_arn = arn:aws:iam::111122223333:role/reader
mfa_serial = arn:aws:iam::111122223333:mfa/phone
`

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) serve(handler http.HandlerFunc) (endpoint string) {
	listener, err := r.network.Listen("127.0.0.1:0")
	r.check(err)
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	r.Cleanup(func() {
		server.Close()
		time.Sleep(time.Second) // until the clients have noticed
	})
	return "http://" + listener.Addr().String()
}

func (r *rig) proxyTo(c *testcluster.Cluster) http.Handler {
	address, err := url.Parse(c.Endpoint(0))
	r.check(err)
	proxy := httputil.NewSingleHostReverseProxy(address)
	proxy.Transport = c.HTTPClient().Transport
	return proxy
}

func (r *rig) dispatch(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	handler := r.handler
	r.mu.Unlock()
	handler(w, request)
}

func (r *rig) intercept(handler http.HandlerFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.handler = handler
}

func operation(request *http.Request) string {
	_, name, _ := strings.Cut(request.Header.Get("X-Amz-Target"), ".")
	return name
}

// bodyOf leaves the request readable.
func bodyOf(request *http.Request) string {
	body, _ := io.ReadAll(request.Body)
	request.Body = io.NopCloser(bytes.NewReader(body))
	return string(body)
}

// writesOf returns the operations other than reads that an action sends to either side.
func (r *rig) writesOf(action func()) (writes []string) {
	r.intercept(func(w http.ResponseWriter, request *http.Request) {
		r.mu.Lock()
		if !isRead(operation(request)) {
			writes = append(writes, operation(request))
		}
		r.mu.Unlock()
		r.node.ServeHTTP(w, request)
	})
	action()
	r.intercept(r.node.ServeHTTP)
	return writes
}

// migrateWithoutWrites is migrate for a run that must change nothing.
func (r *rig) migrateWithoutWrites(want int, args string, patterns ...string) {
	r.Helper()
	if writes := r.writesOf(func() { r.migrate(want, args, patterns...) }); len(writes) > 0 {
		r.Errorf("%s has called %v", args, writes)
	}
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("X-Amzn-Requestid", "1")
	http.Error(w, `{"__type": "`+code+`"}`, status)
}

// run returns the command's exit code and output.
func (r *rig) run(args string) (int, string) {
	r.Helper()
	if r.aws == nil {
		args += " --key shop"
	}
	return r.runCommand(new(migratecmd.Migrate), args)
}

func (r *rig) runCommand(grammar any, args string) (int, string) {
	r.Helper()
	var out bytes.Buffer
	std := cli.NewStreams(cli.Process{
		Stdin: r.stdin, Stdout: &out, Stderr: cmp.Or(r.stderr, io.Discard), Network: r.dialer,
		Getenv: func(name string) string { return r.env[name] }, Unsetenv: func(string) error { return nil },
		LoadAWSConfig: func(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
			options = append(options, config.WithSharedConfigFiles([]string{r.profiles}), config.WithSharedCredentialsFiles([]string{}))
			return config.LoadDefaultConfig(ctx, options...)
		},
	})
	parser := kong.Must(grammar, kong.BindTo(r.Context(), (*context.Context)(nil)))
	if !strings.Contains(args, "--profile") {
		args += " --profile source --region " + targetRegion + " --endpoint " + r.endpoint
	}
	command, err := parser.Parse(strings.Fields(args))
	r.check(err)
	if err := command.Run(std); err != nil {
		return cli.ExitCode(err), out.String() + err.Error()
	}
	return 0, out.String()
}

func (r *rig) migrate(want int, args string, patterns ...string) {
	r.Helper()
	code, out := r.run(args)
	if code != want || strings.Contains(out, "password") {
		r.Fatalf("%s: exit code %d, want %d and no value:\n%s", args, code, want, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			r.Errorf("%s: want %s in:\n%s", args, pattern, out)
		}
	}
}

// call returns nil if something is not found.
func (r *rig) call(region, action string, in obj) obj {
	r.Helper()
	service, name, _ := strings.Cut(action, ":")
	cluster := r.cluster
	if region == atAWS {
		cluster, region = r.aws, targetRegion
	}
	out, refusal := cluster.DoIn(0, testkit.Root.In(region), service, name, in)
	if refusal != nil && !strings.Contains(string(refusal.Code), "NotFound") {
		r.Fatalf("%s: %v", action, refusal)
	}
	return out
}

// names has a secret and a parameter. In these tests, only a parameter's name begins with a slash.
var names = []string{"db", "/token"}

func isParameter(name string) bool { return name[0] == '/' }

// put adds the values password<first> to password<last>.
func (r *rig) put(region, name string, first, last int) {
	r.Helper()
	for n := first; n <= last; n++ {
		value := fmt.Sprint("password", n)
		if isParameter(name) {
			key := cmp.Or(r.keyOf(region, name), "alias/aws/ssm")
			r.call(region, "ssm:PutParameter", obj{"Name": name, "Value": value, "Type": "SecureString", "KeyId": key, "Overwrite": true})
		} else if r.call(region, "secretsmanager:PutSecretValue", obj{"SecretId": name, "SecretString": value}) == nil {
			r.call(region, "secretsmanager:CreateSecret", obj{"Name": name, "SecretString": value})
		}
	}
}

func (r *rig) addTags(region, name string, n int) {
	var tags []obj
	for i := range n {
		tags = append(tags, obj{"Key": fmt.Sprint("k", i), "Value": "v"})
	}
	r.tag(region, name, tags...)
}

func (r *rig) tag(region, name string, tags ...obj) {
	if isParameter(name) {
		r.call(region, "ssm:AddTagsToResource", obj{"ResourceType": "Parameter", "ResourceId": name, "Tags": tags})
		return
	}
	r.call(region, "secretsmanager:TagResource", obj{"SecretId": name, "Tags": tags})
}

// tagOf returns the value of a tag, or "".
func (r *rig) tagOf(region, name, key string) string {
	var tags any
	if isParameter(name) {
		tags = r.call(region, "ssm:ListTagsForResource", obj{"ResourceType": "Parameter", "ResourceId": name})["TagList"]
	} else {
		tags = r.call(region, "secretsmanager:DescribeSecret", obj{"SecretId": name})["Tags"]
	}
	if i := slices.Index(column(tags, "Key"), key); i >= 0 {
		return column(tags, "Value")[i]
	}
	return ""
}

// keyOf returns the key that a value names, or "".
func (r *rig) keyOf(region, name string) string {
	if isParameter(name) {
		filter := []obj{{"Key": "Name", "Values": []string{name}}}
		return cmp.Or(column(r.call(region, "ssm:DescribeParameters", obj{"ParameterFilters": filter})["Parameters"], "KeyId")...)
	}
	key, _ := r.call(region, "secretsmanager:DescribeSecret", obj{"SecretId": name})["KmsKeyId"].(string)
	return key
}

// column returns one member of each object in a list.
func column(list any, member string) (values []string) {
	objects, _ := list.([]any)
	for _, object := range objects {
		value, _ := object.(obj)[member].(string)
		values = append(values, value)
	}
	return values
}

// current returns what the target serves, or nil.
func (r *rig) current(name string) any { return r.served(targetRegion, name) }

func (r *rig) served(region, name string) any {
	if isParameter(name) {
		parameter, _ := r.call(region, "ssm:GetParameter", obj{"Name": name, "WithDecryption": true})["Parameter"].(obj)
		return parameter["Value"]
	}
	return r.call(region, "secretsmanager:GetSecretValue", obj{"SecretId": name})["SecretString"]
}

// versions leaves out the extra ones that serve a secret's current value during the copy.
func (r *rig) versions(name string) int {
	if isParameter(name) {
		return int(r.call(targetRegion, "ssm:GetParameter", obj{"Name": name})["Parameter"].(obj)["Version"].(float64))
	}
	all := r.call(targetRegion, "secretsmanager:ListSecretVersionIds", obj{"SecretId": name, "IncludeDeprecated": true})["Versions"].([]any)
	return len(slices.DeleteFunc(all, func(v any) bool { return strings.HasPrefix(v.(obj)["VersionId"].(string), "kmsd-migration-") }))
}

// want checks the number of the target's current password, and how many versions it has.
func (r *rig) want(name string, password, versions int) {
	r.Helper()
	if got := r.current(name); got != fmt.Sprint("password", password) {
		r.Fatalf("%s serves %v, want password%d", name, got, password)
	}
	if got := r.versions(name); got != versions {
		r.Errorf("%s has %d versions, want %d", name, got, versions)
	}
}
