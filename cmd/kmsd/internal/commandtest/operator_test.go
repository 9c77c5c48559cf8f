package commandtest

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

// asRoot makes the commands of this test use the root credential of the node.
func (n *testNode) asRoot() { n.useKey(n.created.AccessKeyID, n.created.SecretAccessKey) }

// withoutCredentials removes the credential.
func (n *testNode) withoutCredentials() { n.useKey("", "") }

// ask runs a command against the node. It runs it again, as an operator would,
// when the machine is so busy that the node cannot serve.
func (n *testNode) ask(args ...string) (got result) {
	n.t.Helper()
	until(n.t, strings.Join(args, " "), func() bool {
		got = n.run(append(args, "--data", n.data)...)
		return !strings.Contains(got.err, "ServiceUnavailableException") && !strings.Contains(got.err, "KMSInternalException")
	})
	return got
}

// want runs a command and checks its exit code, and its output and error against patterns.
func (n *testNode) want(code int, out, err string, args ...string) result {
	n.t.Helper()
	got := n.ask(args...)
	if got.code != code || !regexp.MustCompile("^(?:"+out+")$").MatchString(got.out) || !regexp.MustCompile("^(?:"+err+")$").MatchString(got.err) {
		n.t.Errorf("%q: got %+v, want exit code %d, output %q and error %q", args, got, code, out, err)
	}
	return got
}

// exampleLines matches the end of a usage error.
const exampleLines = `  Example: .*\n  Help: kmsd help .*\n`

const uuid = `[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}`

// wantStatus is what status prints for a single-node cluster.
const wantStatus = `Ready              yes
Name               \S+
Node               NODE
Cluster            CLUSTER
Operator account   ACCOUNT
Role               leader
Leader             NODE
Failure tolerance  0
Term               2
Applied            \d+
Stable             \d+
Release            \S+
Cluster version    \d+ \(this node supports \d+\)
Starts             1
Seal               file
Disk               \d+ [GM]iB of \d+ [GM]iB free
Clock              [+-]\d+ ms from the members' median
Lease              (?:\d+ms|1(?:\.\d+)?s) left
Node certificate   until 20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ
API certificate    until 20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ
Backup recipient   age1pq1[0-9a-z]{25}…[0-9a-z]{32}
In no backup       0 keys and 0 key materials
Warning            the seal's key file is on the data directory's file system: anyone who gets that disk can decrypt every key
(?:Warning .*\n)*Warning            1 of 1 voters are healthy, 1 are needed: the cluster tolerates no failure
`

func TestOperatorCommands(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		status := strings.NewReplacer("NODE", n.created.NodeID, "CLUSTER", n.created.ClusterID, "ACCOUNT", n.created.Account).Replace(wantStatus)
		until(t, "the status of a node that is ready", func() bool { return !strings.Contains(n.ask("status").out, "Ready              no") })
		n.want(cli.ExitOK, status, "", "status")
		n.want(cli.ExitOK, `ID +NAME +ROLE +HEALTHY +ADDRESS +API +HEARD +LAG +LEASE +VERSION +RELEASE\n`+
			n.created.NodeID+` +\S+ +leader +yes +`+n.clusterAddr+` +localhost:9400 +0s ago +0 +\d\S*s +\d+ +v\S+\n\n\S+ at `+n.clusterAddr+` warns: the seal's key file is on .*\n(?:.* warns: .*\n)*1 of 1 voters are healthy, 1 are needed: the cluster tolerates no failure\.\n`, "", "members")
		n.want(cli.ExitOK, `kmsd1\.[a-z2-7]{52}\.\S+\.[a-z2-7]{52}\n`,
			`Valid until 20\S+Z for 3 node\(s\)\. Keep it secret: a node that joins can read every key\.\n`, "token", "create", "--uses=3", "--cidr=127.0.0.0/8")
		ca, err := os.ReadFile(n.created.CAFile)
		if err != nil {
			t.Fatal(err)
		}
		n.want(cli.ExitOK, regexp.QuoteMeta(string(ca)), "", "ca")
		n.want(cli.ExitRefused, "", `kmsd: NotFoundException: .*\n`, "remove-peer", "00000000-0000-4000-8000-000000000000", "--yes")
		n.want(cli.ExitRefused, "", `kmsd: QuorumAtRiskException: .*\n`, "leave", "--yes")
		// Without --yes, the end of standard input does not count as confirmation.
		n.want(cli.ExitUsage, "", `(?s)Node \S+ at `+n.clusterAddr+` will permanently leave cluster `+uuid+`\. .*Continue\? Type yes: kmsd: not confirmed, nothing was done: .*\n`, "leave")
		n.want(cli.ExitUsage, "", `(?s)Warning: member .* is running\..*Member \S+ at `+n.clusterAddr+` will be permanently removed.*not confirmed.*\n`, "remove-peer", "localhost")
		n.want(cli.ExitRefused, "", `kmsd: no member has the ID, name or address "x"\n`, "remove-peer", "x", "--yes")
		n.want(cli.ExitRefused, "", `kmsd: NotFoundException: .*\n`, "account", "reset-root", "000000000000", "--yes")
		n.resetRoot()
	})
}

// resetRoot replaces the root credential, and uses the new one from then on.
func (n *testNode) resetRoot() {
	n.t.Helper()
	old := n.kms()
	n.want(cli.ExitUsage, "", `(?s)All access keys of the root user .* will be revoked immediately\..*not confirmed.*\n`, "account", "reset-root", n.created.Account)
	n.withoutCredentials() // the socket needs none
	got := n.want(cli.ExitOK, `(?s).*`, "", "account", "reset-root", n.created.Account, "--yes", "--json")
	var key struct{ AccountID, AccessKeyID, SecretAccessKey string }
	if err := json.Unmarshal([]byte(got.out), &key); err != nil || key.AccountID != n.created.Account {
		n.t.Fatalf("%q: %v", got.out, err)
	}
	n.created.AccessKeyID, n.created.SecretAccessKey = key.AccessKeyID, key.SecretAccessKey
	if _, err := n.kms().ListKeys(n.t.Context(), &awskms.ListKeysInput{}); err != nil {
		n.t.Errorf("the new credential: %v", err)
	}
	if _, err := old.ListKeys(n.t.Context(), &awskms.ListKeysInput{}); outcomeOf(err) != denied {
		n.t.Errorf("the old credential: %v", err)
	}
	// The operator account need not be specified, and the prompt still names it.
	n.want(cli.ExitUsage, "", `(?s)All access keys of the root user of account `+n.created.Account+` will be revoked immediately\..*\n`, "root-credential", "reset")
	n.want(cli.ExitOK, `Account +`+n.created.Account+`\nAccess key id +AKIA[A-Z2-7]{16}\nSecret access key +[A-Za-z0-9+/]{40}\n`, "",
		"root-credential", "reset", "--yes")
}

// TestOperatorJSON decodes the commands' JSON output.
func TestOperatorJSON(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		decode := func(into any, args ...string) {
			t.Helper()
			got := n.ask(append(args, "--json")...)
			dec := json.NewDecoder(strings.NewReader(got.out))
			dec.DisallowUnknownFields()
			if err := dec.Decode(into); err != nil || got.code != cli.ExitOK || got.err != "" || dec.More() {
				t.Errorf("%q: got %+v, %v", args, got, err)
			}
		}
		var status admin.GetStatusResponse
		decode(&status, "status")
		if status.NodeID != n.created.NodeID || !status.Ready || status.Role != admin.RoleLeader || len(status.StateDigest) != 64 || status.DiskFree == 0 {
			t.Errorf("status: %+v", status)
		}
		var members admin.ListMembersResponse
		decode(&members, "members")
		if want := (admin.Quorum{Voters: 1, Healthy: 1, Needed: 1}); members.Quorum != want || status.Quorum == nil || *status.Quorum != want {
			t.Errorf("status says %+v and members %+v, want %+v", status.Quorum, members.Quorum, want)
		}
		if len(members.Members) != 1 || members.Members[0].MemberID != n.created.NodeID {
			t.Errorf("members: %+v", members)
		}
		var token struct {
			TokenID, Token, Expires string
			Uses                    int
		}
		decode(&token, "token", "create")
		if !strings.HasPrefix(token.Token, "kmsd1.") || token.Uses != 1 || token.Expires == "" {
			t.Errorf("token create: %+v", token)
		}
		var ca admin.GetAuthorityResponse
		decode(&ca, "ca")
		if !strings.HasPrefix(ca.Certificate, "-----BEGIN CERTIFICATE-----\n") {
			t.Errorf("ca: %+v", ca)
		}
	})
}

// TestOperatorCredentials checks which commands need credentials, and how they fail.
func TestOperatorCredentials(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		endpoint, bundle := "https://localhost:"+n.api[strings.LastIndexByte(n.api, ':')+1:], n.created.CAFile
		n.asRoot()
		n.want(cli.ExitOK, "(?s)ID .*", "", "members", "--endpoint", endpoint, "--ca-bundle", bundle)
		n.want(cli.ExitFailed, "", "kmsd: .*(certificate|system roots).*\n.*--ca-bundle.*\n", "members", "--endpoint", endpoint)
		n.want(cli.ExitFailed, "", "kmsd: reading --ca-bundle: .*\n", "members", "--endpoint", endpoint, "--ca-bundle", "/nonexistent")
		n.want(cli.ExitFailed, "", "kmsd: --ca-bundle: .* contains no certificate: .*\n", "members", "--endpoint", endpoint, "--ca-bundle", n.config)
		n.env["AWS_SECRET_ACCESS_KEY"] = strings.Repeat("x", 40)
		n.want(cli.ExitRefused, "", "kmsd: InvalidSignatureException: .*\n.*--no-sign-request\n", "token", "create")
		n.want(cli.ExitRefused, "", "kmsd: InvalidSignatureException: .*\n", "status", "--endpoint", endpoint, "--ca-bundle", bundle)
		n.env["AWS_ACCESS_KEY_ID"] = "AKIAAAAAAAAAAAAAAAAA"
		n.want(cli.ExitRefused, "", "kmsd: UnrecognizedClientException: .*\n.*--no-sign-request\n", "token", "create")
		n.withoutCredentials()
		n.want(cli.ExitUsage, "", "kmsd: this command needs credentials: .*\n", "token", "list")
		n.want(cli.ExitUsage, "", "kmsd: this command needs credentials: .*\n", "token", "create", "--endpoint", endpoint, "--ca-bundle", bundle)
		n.want(cli.ExitUsage, "", "kmsd: this command needs credentials: .*\n", "status", "--endpoint", endpoint, "--ca-bundle", bundle)
		for _, command := range []string{"config get", "config set throttle=off", "explain carol kms:Decrypt"} {
			n.want(cli.ExitUsage, "", "kmsd: this command needs (your )?credentials: .*\n", strings.Fields(command)...)
		}
		file := testtext.WriteFile(t, "[ana]\naws_access_key_id = "+n.created.AccessKeyID+"\naws_secret_access_key = "+n.created.SecretAccessKey+"\n")
		n.env["AWS_SHARED_CREDENTIALS_FILE"] = file
		n.env["AWS_PROFILE"] = "ana"
		n.want(cli.ExitOK, "(?s)ID .*", "", "members", "--endpoint", endpoint, "--ca-bundle", bundle)
		n.want(cli.ExitOK, "(?s)-----BEGIN CERTIFICATE-----.*", "", "ca", "--endpoint", endpoint, "--ca-bundle", bundle)
	})
}

func TestOperatorUsage(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "") // without a server
	none := "kmsd: no server is running in " + n.data + ": .*\n"
	n.want(cli.ExitFailed, "", none, "status")
	n.want(cli.ExitFailed, "", none, "members")
	n.want(cli.ExitFailed, "", none, "leave", "--yes")
	n.want(cli.ExitUsage, "", "kmsd: token create: --ttl must be whole seconds between 1s and 24h\n"+exampleLines, "token", "create", "--ttl=25h")
	n.want(cli.ExitUsage, "", "kmsd: token create: --ttl must be whole seconds between 1s and 24h\n"+exampleLines, "token", "create", "--ttl=1500ms")
	n.want(cli.ExitUsage, "", "kmsd: token create: --uses must be between 1 and 100\n"+exampleLines, "token", "create", "--uses=101")
	n.want(cli.ExitUsage, "", "kmsd: account create: --account-id must be 12 digits\n"+exampleLines, "account", "create", "--account-id=1")
	for _, op := range []string{"close", "reset-root"} {
		for _, id := range []string{"", "1", "11112222333x"} {
			n.want(cli.ExitUsage, "", "kmsd: account "+op+".*: the account ID must be 12 digits\n"+exampleLines, "account", op, id)
		}
	}
	n.want(cli.ExitFailed, "", none, "root-credential", "reset")
	n.want(cli.ExitUsage, "", `kmsd: expected "<id>"\n`+exampleLines, "remove-peer")
	n.want(cli.ExitFailed, "", "kmsd: this command concerns one node, so it cannot fail over: .*\n", "leave", "--yes", "--endpoint", "https://localhost:1,https://localhost:2")
	n.want(cli.ExitFailed, "", "kmsd: the endpoint must look like .*\n", "members", "--endpoint", "kms.example.com")
}

// TestOperatorLearnsThatTheOutcomeIsUnknown drops the response to a write and to a read.
func TestOperatorLearnsThatTheOutcomeIsUnknown(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	lossy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer lossy.Close()
	n := newTestNode(t, "")
	n.useKey("AKIAAAAAAAAAAAAAAAAA", "secret")
	n.want(cli.ExitUnknown, "", "kmsd: it is not known whether the command took effect: .*\n", "token", "create", "--endpoint", lossy.URL)
	n.want(cli.ExitFailed, "", "kmsd: no answer from .*closed\n.*\n", "members", "--endpoint", lossy.URL)
}

// TestResetWithUnknownOperatorAccount asks a node that knows no operator account: nothing
// is reset, whichever account was meant.
func TestResetWithUnknownOperatorAccount(t *testing.T) {
	t.Parallel()
	stateless := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("x-amzn-RequestId", "1")
		if r.Method != http.MethodGet {
			t.Errorf("%s %s", r.Method, r.URL)
		}
		_, _ = w.Write((&admin.GetStatusResponse{}).AppendJSON(nil))
	}))
	defer stateless.Close()
	n := newTestNode(t, "")
	n.useKey("AKIAAAAAAAAAAAAAAAAA", "secret")
	n.want(cli.ExitFailed, "", "kmsd: the node does not know the operator account yet\n", "root-credential", "reset", "--yes", "--endpoint", stateless.URL)
}

// TestJoinAndLeave grows a cluster by a node, which leaves again.
func TestJoinAndLeave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		first := n.clusterAddr
		n.init()
		n.serve()
		n.asRoot()
		token := strings.TrimSpace(n.ask("token", "create").out)

		second := n.neighbor()
		second.wantBadJoinsFail(n, token)
		if err := os.RemoveAll(second.data); err != nil {
			t.Fatal(err)
		}
		want := result{cli.ExitOK, "The node in " + second.data + " has joined the cluster. Start it with kmsd server.\n", ""}
		for range 2 { // joining again is harmless
			if got := second.join(token, first); got.code != want.code || got.out != want.out {
				t.Fatalf("join: got %+v, want %+v", got, want)
			}
		}
		third := n.neighbor()
		if got := third.run("join", "--token", token, first, "--config", third.config); got.code != cli.ExitRefused || !strings.Contains(got.err, "InvalidJoinTokenException") {
			t.Errorf("a token that is used up: %+v", got)
		}
		n.wantInvalid("joinToken 1 InvalidJoinTokenException")
		lost := strings.Split(strings.TrimSpace(n.ask("token", "create", "--cidr", "127.0.0.0/8").out), ".")
		if got := n.ask("token", "list"); got.code != cli.ExitOK || !strings.Contains(got.out, lost[2]) || !strings.Contains(got.out, "127.0.0.0/8") || strings.Contains(got.out, lost[3]) {
			t.Errorf("token list: %+v", got)
		}
		n.want(cli.ExitUsage, "", "kmsd: .*not the token itself\n"+exampleLines, "token", "revoke", strings.Join(lost, "."))
		if got := n.ask("token", "revoke", lost[2]); got.code != cli.ExitOK {
			t.Errorf("token revoke: %+v", got)
		}
		if got := third.run("join", "--token", strings.Join(lost, "."), first, "--config", third.config); got.code != cli.ExitRefused {
			t.Errorf("a token that was revoked: %+v", got)
		}
		second.created = n.created
		second.serve()
		until(t, "two voters", func() bool {
			return regexp.MustCompile(`(?s)127\.0\.0\.1:\d+ .*127\.0\.0\.1:\d+ `).MatchString(n.ask("members").out)
		})
		made, err := second.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.kms().DescribeKey(t.Context(), &awskms.DescribeKeyInput{KeyId: made.KeyMetadata.KeyId}); err != nil {
			t.Error(err)
		}
		second.leave()
	})
}

// neighbor configures another node on the same simulated machine.
func (n *testNode) neighbor() *testNode {
	m := newMachine(n.t)
	m.host, m.clock = n.host, n.clock
	return m.newNode("")
}

// join runs kmsd join with a member's cluster address.
func (n *testNode) join(token, addr string) result {
	return n.run("join", "--token", token, addr, "--wait", waitTimeout.String(), "--config", n.config)
}

// wantBadJoinsFail tries to join a member with wrong tokens, and at wrong ports with a valid one.
func (n *testNode) wantBadJoinsFail(member *testNode, token string) {
	t := n.t
	t.Helper()
	flipped := token[:10] + map[bool]string{true: "b", false: "a"}[token[10] == 'a'] + token[11:] // another pin
	if got := n.join("kmsd1.nonsense", member.clusterAddr); got.code != cli.ExitUsage || !strings.Contains(got.err, "--token: not a join token") {
		t.Errorf("a malformed token: %+v", got)
	}
	if got := n.join(flipped, member.clusterAddr); got.code != cli.ExitFailed || strings.Contains(got.err, token) {
		t.Errorf("a token of another cluster: %+v", got)
	}
	plain := &httptest.Server{Listener: member.listen(), Config: &http.Server{Handler: http.NotFoundHandler()}}
	plain.Start()
	defer plain.Close()
	for to, kind := range map[string]string{member.api: "API port", plain.Listener.Addr().String(): "metrics port"} {
		got := n.join(token, to)
		if got.code != cli.ExitFailed || !strings.Contains(got.err, to+": this is not a cluster port: ") ||
			!strings.Contains(got.err, kind) || !strings.Contains(got.err, "9500") || strings.Count(got.err, "\n") != 1 {
			t.Errorf("another port: %+v", got)
		}
	}
}

// leave makes the node leave the cluster, and checks what remains of it.
func (n *testNode) leave() {
	n.t.Helper()
	var got result
	until(n.t, "the node to be allowed to leave", func() bool { // on a busy machine the others may seem dead for a moment
		got = n.ask("leave", "--yes")
		return !strings.Contains(got.err, "QuorumAtRiskException")
	})
	if got.code != cli.ExitOK || got.err != "" || !regexp.MustCompile(`^Node \S+ at `+n.clusterAddr+` \(`+uuid+`\) has left the cluster\.\n$`).MatchString(got.out) {
		n.t.Errorf("leave: got %+v", got)
	}
	until(n.t, "the server to exit", func() bool { return strings.Contains(string(n.out.Bytes()), "has left its cluster") })
	if code := n.stop(); code != cli.ExitOK {
		n.t.Errorf("the server that left exited with %d", code)
	}
	for _, name := range []string{"seal", "tls", "raft", ownersocket.AdminName} {
		if _, err := os.Stat(filepath.Join(n.data, name)); !os.IsNotExist(err) {
			n.t.Errorf("%s is still there: %v", name, err)
		}
	}
	if got := runCLI(n.t, "server", "--config", n.config); got.code != cli.ExitNotConfigured || !strings.Contains(got.err, "Do not wipe its data directory yet: run kmsd doctor") {
		n.t.Errorf("starting a node that has left: %+v", got)
	}
}
