package integration_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

// A deployment is a cluster of "kmsd server" processes as operators run them: each has
// its configuration file, its data directory, its seal outside of it, and ports of
// its own on loopback; the API speaks TLS under the cluster's own CA.
type deployment struct {
	t       *testing.T
	ports   *testing.T // the members' ports are released when it ends
	dir     string
	root    initOutput
	region  string
	program string         // the binary for new members
	env     []string       // the settings of new members
	wrapper []string       // a program and its arguments, which starts each server
	trusted *x509.CertPool // the API CA
	members []*member      // including former ones, in order of creation
}

// An initOutput is what "kmsd init --json" prints.
type initOutput struct {
	ClusterID        string `json:"clusterId"`
	NodeID           string `json:"nodeId"`
	AccountID        string `json:"accountId"`
	AccessKeyID      string `json:"accessKeyId"`
	SecretAccessKey  string `json:"secretAccessKey"`
	APICAFile        string `json:"apiCaFile"`
	RecoveryIdentity string `json:"recoveryIdentity"`
}

// startOne creates a cluster and starts its first node.
func startOne(t *testing.T) *deployment {
	t.Helper()
	return startOneWith(t, binary)
}

// startOneWith is startOne for another build.
func startOneWith(t *testing.T, program string) *deployment {
	t.Helper()
	f := newDeployment(t)
	f.program = program
	first := f.newMember()
	f.readInit(first.run("init", "--json"))
	first.launch()
	first.awaitReady()
	return f
}

// newDeployment returns a deployment without members.
func newDeployment(t *testing.T) *deployment {
	t.Helper()
	f := &deployment{t: t, ports: t, dir: testhost.NodeDir(t), region: newRegion(), program: binary, trusted: x509.NewCertPool()}
	t.Cleanup(f.end)
	return f
}

// readInit reads the output of init for the first member.
func (f *deployment) readInit(r result) {
	f.t.Helper()
	f.json(r, &f.root)
	ca, err := os.ReadFile(f.root.APICAFile)
	must(f.t, "reading the API CA", ca, err)
	if !f.trusted.AppendCertsFromPEM(ca) {
		f.t.Fatalf("%s holds no certificate", f.root.APICAFile)
	}
	f.members[0].id = f.root.NodeID
}

// startThree creates a cluster of three nodes. With votes it waits until all of them
// vote, which takes ten seconds.
func startThree(t *testing.T, votes bool) *deployment {
	t.Helper()
	f := startOne(t)
	f.joinTwo()
	if votes {
		f.awaitVoters(3)
	}
	return f
}

// awaitVoters waits until n members vote. A promotion takes ten seconds, so it polls slowly.
func (f *deployment) awaitVoters(n int) {
	f.t.Helper()
	poll(f.t, 5*pollInterval, fmt.Sprint(n, " voters"), func() bool { return f.voters() == n })
}

// joinTwo adds two nodes to the first.
func (f *deployment) joinTwo() {
	f.t.Helper()
	token := f.token("--uses", "2")
	for range 2 {
		f.join(token)
	}
}

// join creates a node, lets it join with a token and starts it.
func (f *deployment) join(token string, flags ...string) *member {
	f.t.Helper()
	m := f.newMember()
	f.ok(m.run(append([]string{"join", "--token", token, f.alive()[0].cluster}, flags...)...))
	m.launch()
	m.awaitReady()
	m.id = m.nodeID()
	return m
}

// token creates a join token.
func (f *deployment) token(args ...string) string {
	f.t.Helper()
	var made struct{ Token string }
	f.json(f.alive()[0].admin(append([]string{"token", "create", "--json"}, args...)...), &made)
	return made.Token
}

// alive returns the members that run.
func (f *deployment) alive() []*member {
	var out []*member
	for _, m := range f.members {
		if m.runs() {
			out = append(out, m)
		}
	}
	return out
}

// A listed is one member in the output of "kmsd members --json".
type listed struct {
	MemberID, Name, Address, APIAddress, Role string
	Healthy                                   bool
}

// list returns the members that the first running node lists; nil while it cannot.
func (f *deployment) list() []listed {
	var out struct{ Members []listed }
	if !f.alive()[0].askSocket("/v1/members", &out) {
		return nil
	}
	return out.Members
}

// memberCount returns the number of members that the first running node lists, once it responds.
func (f *deployment) memberCount() int {
	f.t.Helper()
	var out struct{ Members []listed }
	f.alive()[0].mustAsk("/v1/members", &out)
	return len(out.Members)
}

func (f *deployment) voters() int {
	n := 0
	for _, m := range f.list() {
		if m.Role == "leader" || m.Role == "voter" {
			n++
		}
	}
	return n
}

// leader waits until all running members agree on a running leader, and returns it.
func (f *deployment) leader() *member {
	f.t.Helper()
	var found *member
	poll(f.t, pollInterval, "a leader", func() bool {
		alive := f.alive()
		var id string
		for i, m := range alive {
			s, ok := m.tryStatus()
			if !ok || s.LeaderID == "" || i > 0 && s.LeaderID != id {
				return false
			}
			id = s.LeaderID
		}
		i := slices.IndexFunc(alive, func(m *member) bool { return m.id == id })
		if i >= 0 {
			found = alive[i]
		}
		return i >= 0
	})
	return found
}

// followers returns the running members except the leader.
func (f *deployment) followers(leader *member) []*member {
	return slices.DeleteFunc(f.alive(), func(m *member) bool { return m == leader })
}

// end stops all running members.
func (f *deployment) end() {
	for _, m := range f.alive() {
		if err := m.Stop(); err != nil {
			f.t.Errorf("%s: %v", m.name, err)
		}
	}
	if f.t.Failed() {
		for _, m := range f.members {
			if m.process != nil {
				f.t.Logf("the end of %s's log:\n%s", m.name, m.Tail())
			}
		}
	}
}

// ok fails the test if a command did not end with code 0.
func (f *deployment) ok(r result) {
	f.t.Helper()
	if r.code != 0 {
		f.t.Fatalf("kmsd %q exited with code %d: %s", r.args, r.code, r.stderr)
	}
}

// json reads what a command has printed.
func (f *deployment) json(r result, into any) {
	f.t.Helper()
	f.ok(r)
	if err := json.Unmarshal([]byte(r.stdout), into); err != nil {
		f.t.Fatalf("kmsd %q printed %q: %v", r.args, r.stdout, err)
	}
}

// tls is how clients of the deployment speak TLS.
func (f *deployment) tls() *tls.Config {
	return &tls.Config{RootCAs: f.trusted, MinVersion: tls.VersionTLS12}
}

// kms returns a client of a member.
func (f *deployment) kms(m *member, adapt ...func(*kms.Options)) *kms.Client {
	return kms.New(kms.Options{
		BaseEndpoint: aws.String("https://" + m.api), Region: f.region, Retryer: newRetryer(),
		Credentials: credentials.NewStaticCredentialsProvider(f.root.AccessKeyID, f.root.SecretAccessKey, ""),
		HTTPClient: awshttp.NewBuildableClient().WithTransportOptions(func(tr *http.Transport) {
			tr.TLSClientConfig = f.tls()
			f.t.Cleanup(tr.CloseIdleConnections)
		}),
	}, adapt...)
}

func (f *deployment) everyKMS(members []*member, adapt ...func(*kms.Options)) []*kms.Client {
	var out []*kms.Client
	for _, m := range members {
		out = append(out, f.kms(m, adapt...))
	}
	return out
}

// A result is the outcome of a command that runs to completion.
type result struct {
	args           []string
	code           int
	stdout, stderr string
}

// pollInterval is the interval for polling a process.
const pollInterval = 100 * time.Millisecond

// commandTimeout is the timeout for such a command. It is longer than the command's own timeout.
const commandTimeout = 2 * time.Minute

// runCommand runs the program to completion. Like an operator, it retries while the machine is too
// busy for any node to serve.
func runCommand(t *testing.T, env []string, args ...string) result {
	t.Helper()
	return runProgram(t, binary, env, args...)
}

// runProgram is runCommand for another build.
func runProgram(t *testing.T, program string, env []string, args ...string) (r result) {
	t.Helper()
	poll(t, pollInterval, strings.Join(args, " "), func() bool {
		r = runOnce(t, program, env, args...)
		if r.code == 0 && strings.Contains(r.stderr, "The confirmation failed") {
			return true // the backup is saved, so a repetition would refuse its file name
		}
		return !strings.Contains(r.stderr, "ServiceUnavailableException") && !strings.Contains(r.stderr, "KMSInternalException")
	})
	return r
}

// forCommands returns the build of a program that runs short commands.
func forCommands(program string) string {
	if program == binary {
		return fastBinary
	}
	return program
}

// runOnce runs a program to completion, without retries.
func runOnce(t *testing.T, program string, env []string, args ...string) result {
	t.Helper()
	return runAnswering(t, program, env, nil, args...)
}

// runAnswering is runOnce with a standard input.
func runAnswering(t *testing.T, program string, env []string, answers io.Reader, args ...string) result {
	t.Helper()
	p := commandOf(forCommands(program), args...)
	p.Cmd.Stdin = answers
	setenv(env...)(p)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	code, err := p.Wait(commandTimeout)
	if err != nil {
		p.Kill()
		t.Fatalf("kmsd %q: %v\n%s", args, err, p.Tail())
	}
	if err := p.Raced(); err != nil {
		t.Error(err)
	}
	return result{args, code, p.Stdout.String(), p.Stderr.String()}
}

// newMember prepares a node: its files are written, its ports chosen.
func (f *deployment) newMember() *member {
	f.t.Helper()
	name := fmt.Sprint("n", len(f.members)+1)
	dir := filepath.Join(f.dir, name)
	must(f.t, "making the node's place", 0, os.MkdirAll(filepath.Join(dir, "keys"), 0o700))
	m := &member{
		f: f, name: name, dir: dir, data: filepath.Join(dir, "data"), seal: filepath.Join(dir, "keys", "seal.key"),
		config: filepath.Join(dir, "kmsd.yaml"), program: f.program, env: append([]string{"KMSD_NAME=" + name}, f.env...),
	}
	m.move()
	f.members = append(f.members, m)
	return m
}
