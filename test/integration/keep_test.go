//go:build keep

package integration_test

import (
	"encoding/json"
	"encoding/xml"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/archives"
)

// The flags of TestKeepDirectories.
var (
	keepCommit = flag.String("commit", "HEAD", "the commit whose data directories are kept")
	keepIn     = flag.String("in", "../../test/kit/archives/testdata", "where the archives are written")
)

// TestKeepDirectories makes the archives of test/kit/archives: the directories of one node, and
// of three voters with a non-voter at another site, by the program of a commit.
func TestKeepDirectories(t *testing.T) {
	in, err := filepath.Abs(*keepIn)
	must(t, "finding the directory", in, err)
	commit := strings.TrimSpace(printed(t, ".", "git", "rev-parse", "--short=7", *keepCommit))
	// With small audit files, a small archive holds compressed ones and a log whose start was
	// deleted.
	smallFiles := patched(t, commit, "audit/store/log.go", "c.MaxFileBytes = defaultMaxFileBytes", "c.MaxFileBytes = 256 << 10")
	program := release(t, commit, "-tags", "failpoint", smallFiles)
	printed(t, sources(t, commit), "go", "build", "-buildvcs=false", "-o", filepath.Dir(program), "./cmd/kmsd-pkcs11")
	for _, size := range []struct {
		name         string
		nodes, calls int
	}{
		{"single", 1, 65_300}, // the index writes its first file at 65,536 records
		{"cluster", 4, 1200},
	} {
		t.Run(size.name, func(t *testing.T) {
			k := newKeeper(t, program, size.nodes)
			k.fillAudit(size.calls)
			k.fill()
			k.restart()
			k.fillLog()
			k.restart() // saves the times of last use, which a killed node would lose
			k.backUp()
			k.readAll()
			k.readValues()
			k.readAccess()
			k.useLate()
			k.noteUsage()
			k.consoleLink() // an entry that is only in the journal
			k.stop(commit)
			k.noteAudit()
			if size.nodes == 1 && len(k.f.members[0].files("audit/index/*/*.idx")) == 0 {
				t.Fatal("the audit index has no file")
			}
			if size.nodes > 1 && len(k.f.members[1].files("audit/nodes/*/*.zst")) == 0 {
				t.Fatal("no copy of an audit log is compressed")
			}
			archives.Pack(t, filepath.Join(in, commit+"-"+size.name+".tar.gz"), k.c)
		})
	}
}

// A keeper fills a cluster and records its responses.
type keeper struct {
	t       *testing.T
	f       *deployment
	c       *archives.Cluster
	client  *http.Client
	regions []string
	root    archives.Credential // of the operator account
	others  []archives.Credential
	early   map[string]bool     // IDs of the keys whose last use is in the state
	late    []archives.Exchange // uses of the other keys
	asked   int
	kmip    *kmipClient
}

type obj = map[string]any

const frequentSnapshots = "KMSD_FAILPOINT_SETTINGS=snapshots"

// newKeeper starts a cluster that makes snapshots every few entries.
func newKeeper(t *testing.T, program string, nodes int) *keeper {
	f := newDeployment(t)
	f.program, f.region = program, "eu-central-1"
	first := f.newMember()
	first.env = append(keptModule(t), "KMSD_AUDIT_KEEP=1MiB", "KMSD_BACKUP_DIR="+t.TempDir(), "KMSD_SITE=east", frequentSnapshots)
	f.readInit(first.run("init", "--json", "--account", "111122223333"))
	first.launch()
	first.awaitReady()
	voters := min(nodes, 3)
	for i := 1; i < nodes; i++ {
		join := []string{"join", "--token", f.token(), first.cluster}
		m := f.newMember()
		m.env = slices.Clone(first.env)
		if i >= voters {
			m.env = append(m.env, "KMSD_SITE=west")
			join = append(join, "--non-voter")
		}
		f.ok(m.run(join...))
		m.launch()
		m.awaitReady()
		s, _ := m.tryStatus()
		m.id = s.NodeID
	}
	poll(t, pollInterval, "voters", func() bool { return f.voters() == voters })
	k := &keeper{t: t, f: f, c: &archives.Cluster{Dir: f.dir}, regions: []string{f.region, "us-east-1"}, early: map[string]bool{}}
	k.client = &http.Client{Transport: &http.Transport{TLSClientConfig: f.tls()}}
	t.Cleanup(k.client.CloseIdleConnections)
	k.root = archives.Credential{AccessKeyID: f.root.AccessKeyID, SecretAccessKey: f.root.SecretAccessKey}
	k.kmip = first.newKMIPClient()
	k.c.Root, k.c.KMIP = k.root, &k.kmip.KMIPClient
	return k
}

// ask sends a request to the next node, again while it cannot serve, and returns it with
// its response.
func (k *keeper) ask(x archives.Exchange) archives.Exchange {
	k.t.Helper()
	k.asked++
	m := k.f.members[k.asked%len(k.f.members)]
	poll(k.t, pollInterval, x.String(), func() bool {
		var err error
		x.Status, x.Answer, err = x.Ask(k.t.Context(), k.client, "https://"+m.api, time.Now())
		must(k.t, x.String(), 0, err)
		return x.Status < http.StatusInternalServerError
	})
	return x
}

// must runs an operation of KMS that has to succeed.
func (k *keeper) must(by archives.Credential, region, operation string, body obj) obj {
	k.t.Helper()
	x := k.ask(request(by, region, operation, body))
	if x.Status != http.StatusOK {
		k.t.Fatalf("%v: %d %s", &x, x.Status, x.Answer)
	}
	var out obj
	if x.Answer != "" {
		must(k.t, operation, 0, json.Unmarshal([]byte(x.Answer), &out))
	}
	return out
}

// do is must by the operator account's root user in the first Region.
func (k *keeper) do(operation string, body obj) obj {
	k.t.Helper()
	return k.must(k.root, k.regions[0], operation, body)
}

func request(by archives.Credential, region, operation string, body obj) archives.Exchange {
	text, err := json.Marshal(body)
	if err != nil {
		panic(err) // maps of texts and numbers
	}
	return archives.Exchange{By: by, Service: "kms", Region: region, Operation: operation, Body: string(text)}
}

// query is a request of IAM or STS.
func query(by archives.Credential, service, region, operation, version string, params ...string) archives.Exchange {
	form := url.Values{"Action": {operation}, "Version": {version}}
	for i := 0; i < len(params); i += 2 {
		form.Set(params[i], params[i+1])
	}
	return archives.Exchange{By: by, Service: service, Region: region, Operation: operation, Body: form.Encode()}
}

// iam runs an operation of IAM that has to succeed, and reads its response.
func (k *keeper) iam(by archives.Credential, into any, operation string, params ...string) {
	k.t.Helper()
	k.query(into, query(by, "iam", "us-east-1", operation, "2010-05-08", params...))
}

func (k *keeper) query(into any, x archives.Exchange) {
	k.t.Helper()
	if x = k.ask(x); x.Status != http.StatusOK {
		k.t.Fatalf("%v: %d %s", &x, x.Status, x.Answer)
	}
	if into != nil {
		must(k.t, x.Operation, 0, xml.Unmarshal([]byte(x.Answer), into))
	}
}

// use records a use of a key and its response, which stays valid either forever or for some days.
func (k *keeper) use(passing bool, by archives.Credential, region, operation string, body obj) {
	k.t.Helper()
	x := k.ask(request(by, region, operation, body))
	x.Passing = passing
	k.c.Uses = append(k.c.Uses, x)
}

// restart stops all nodes and starts them with normal settings.
func (k *keeper) restart() {
	k.f.end()
	for _, m := range k.f.members {
		m.env = slices.DeleteFunc(slices.Clone(m.env), func(v string) bool { return v == frequentSnapshots })
		m.launch()
	}
	for _, m := range k.f.members {
		m.awaitReady()
	}
}

// readAll records the responses to every caller's reads. They do not change the state.
func (k *keeper) readAll() {
	for _, by := range append([]archives.Credential{k.root}, k.others...) {
		for _, region := range k.regions {
			k.readRegion(by, region)
		}
		for _, operation := range []string{"GetAccountAuthorizationDetails", "GetAccountSummary", "ListPolicies", "ListGroups", "ListOpenIDConnectProviders", "ListSAMLProviders", "GetOutboundWebIdentityFederationInfo", "ListInstanceProfiles", "ListAccountAliases", "GetAccountPasswordPolicy"} {
			k.c.Reads = append(k.c.Reads, k.ask(query(by, "iam", "us-east-1", operation, "2010-05-08")))
		}
	}
	for _, params := range [][]string{
		{"GetOpenIDConnectProvider", "OpenIDConnectProviderArn", arn("oidc-provider", "idp.example/realms/kept")},
		{"GetSAMLProvider", "SAMLProviderArn", arn("saml-provider", "kept")},
		{"GetInstanceProfile", "InstanceProfileName", "opener"},
	} {
		x := query(k.root, "iam", "us-east-1", params[0], "2010-05-08", params[1:]...)
		k.query(nil, x)
		k.c.Reads = append(k.c.Reads, k.ask(x))
	}
}

func (k *keeper) readRegion(by archives.Credential, region string) {
	read := func(operation string, body obj) string {
		x := k.ask(request(by, region, operation, body))
		k.c.Reads = append(k.c.Reads, x)
		return x.Answer
	}
	read("ListAliases", obj{"Limit": 100})
	read("DescribeCustomKeyStores", obj{})
	var list struct{ Keys []struct{ KeyID string } }
	must(k.t, "ListKeys", 0, json.Unmarshal([]byte(read("ListKeys", obj{"Limit": 1000})), &list))
	for _, key := range list.Keys {
		for _, operation := range []string{"DescribeKey", "GetKeyRotationStatus", "ListResourceTags", "ListGrants", "GetPublicKey", "GetKeyLastUsage"} {
			if operation != "GetKeyLastUsage" || k.early[key.KeyID] {
				read(operation, obj{"KeyId": key.KeyID})
			}
		}
		read("GetKeyPolicy", obj{"KeyId": key.KeyID, "PolicyName": "default"})
		read("ListKeyRotations", obj{"KeyId": key.KeyID, "IncludeKeyMaterial": "ALL_KEY_MATERIAL"})
	}
}

// useLate writes down the uses of the keys that were made last.
func (k *keeper) useLate() {
	for _, x := range k.late {
		k.c.Uses = append(k.c.Uses, k.ask(x))
	}
}

// stop notes the state and stops all nodes. It kills the first, which leaves its journal, and stops
// the leader last.
func (k *keeper) stop(commit string) {
	k.f.checkDigests()
	leader := k.f.leader()
	s, ok := leader.tryStatus()
	if !ok {
		k.t.Fatal("the leader does not tell its status")
	}
	k.c.Version, k.c.Index, k.c.Digest, k.c.Made = commit, s.DigestIndex, s.StateDigest, time.Now().UTC().Truncate(time.Second)
	for i, m := range append(k.f.followers(leader), leader) {
		if i > 0 {
			must(k.t, "stopping "+m.name, 0, m.Stop())
		} else if m.crash(); len(m.files("raft/raft.journal")) == 0 {
			k.t.Fatal("the node has left no journal")
		}
		k.c.Nodes = append(k.c.Nodes, archives.Node{ID: m.id, Data: m.data, Seal: m.seal})
	}
	slices.SortFunc(k.c.Nodes, func(a, b archives.Node) int { return strings.Compare(a.Data, b.Data) })
	k.t.Logf("%d reads and %d uses of the state at index %d", len(k.c.Reads), len(k.c.Uses), k.c.Index)
}

// arn returns the ARN of an IAM resource in the operator account.
func arn(kind, name string) string { return fmt.Sprintf("arn:aws:iam::111122223333:%s/%s", kind, name) }
