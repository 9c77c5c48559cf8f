package commandtest

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// A keptCluster runs in the directories that an earlier version has written.
type keptCluster struct {
	*testCluster
	kept   *archives.Cluster
	client *http.Client
	sent   int // requests, including retries
}

// openKept opens all nodes of an archived cluster, at the virtual time that at returns, and waits
// until they have the newest cluster version.
func openKept(t *testing.T, name string, at func(made time.Time) time.Time) *keptCluster {
	t.Helper()
	c := archives.Unpack(t, name)
	time.Sleep(time.Until(at(c.Made)))
	k := startKept(t, c)
	k.awaitVersion(fsm.NewestVersion)
	return k
}

func (k *keptCluster) awaitVersion(want uint32) {
	k.t.Helper()
	for _, n := range k.Nodes {
		until(k.t, fmt.Sprint("cluster version ", want), func() bool { return n.Cluster().Status().ClusterVersion == want })
	}
}

// startKept starts the nodes of an unpacked cluster in a synctest bubble.
func startKept(t *testing.T, c *archives.Cluster) *keptCluster {
	t.Helper()
	m := newSimulatedMachine(t)
	m.useKey(c.Root.AccessKeyID, c.Root.SecretAccessKey)
	k := &keptCluster{kept: c, client: &http.Client{Transport: m.transport()}}
	out := &testtext.Buffer{}
	log := slog.New(slog.NewTextHandler(out, nil))
	k.testCluster = &testCluster{machine: m, out: out, cmd: &server.DevConfig{Listen: "127.0.0.1:0", Host: m.host, Clock: m.clock}}
	if c.KMIP != nil {
		k.cmd.KMIPListen = keptKMIPAddr(0)
	}
	k.DevCluster = server.NewDevCluster(log)
	t.Cleanup(k.stop)
	for i, n := range k.kept.Nodes {
		sealer, err := seal.OpenFile(n.Seal)
		if err != nil {
			t.Fatal(err)
		}
		if err := k.StartNode(t.Context(), k.cmd, i, n.ID, n.Data, sealer); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if err := k.WaitReady(ctx); err != nil {
		t.Fatalf("%v\n%s", err, out.Bytes())
	}
	return k
}

// ask sends a request to a member, retrying while the member is unavailable.
func (k *keptCluster) ask(i int, x *archives.Exchange) (status int, answer string) {
	k.t.Helper()
	until(k.t, x.String(), func() bool {
		var err error
		k.sent++
		status, answer, err = x.Ask(k.t.Context(), k.client, k.Endpoint(i), k.clock.Wall())
		if err != nil {
			k.t.Fatal(err)
		}
		return status < http.StatusInternalServerError
	})
	return status, answer
}

// emptyAlias matches the alias of an AWS managed key that does not exist yet.
var emptyAlias = regexp.MustCompile(`\{"AliasName":"alias/aws/\w+","AliasArn":"[^"]+"\},?`)

// awsPolicy matches an AWS managed policy in a list, up to the end of its name in the first group.
var awsPolicy = regexp.MustCompile(`(<member><PolicyName>\w+</PolicyName>)<PolicyId>\w+</PolicyId><Arn>arn:aws:iam::aws:.*?</member>`)

// summaryEntry is an entry of an account's summary.
var summaryEntry = regexp.MustCompile(`<entry><key>(\w+)</key><value>\d+</value></entry>`)

// keyIDAsARN is the start of a member KeyId that has a key's ARN.
var keyIDAsARN = regexp.MustCompile(`"KeyId":"arn:aws:kms:[^"]+:key/`)

// inOldFormat converts a response that has since been corrected or extended to what earlier versions
// returned.
func inOldFormat(x *archives.Exchange, answer string) string {
	switch {
	case strings.HasPrefix(answer, "<ListPoliciesResponse "):
		return awsPolicy.ReplaceAllStringFunc(answer, func(policy string) string {
			if !strings.Contains(x.Answer, awsPolicy.FindStringSubmatch(policy)[1]) {
				return "" // it was added later
			}
			return policy
		})
	case strings.HasPrefix(answer, "<GetAccountSummaryResponse "):
		return summaryEntry.ReplaceAllStringFunc(answer, func(entry string) string {
			if key, _, _ := strings.Cut(entry, "<value>"); !strings.Contains(x.Answer, key) {
				return ""
			}
			return entry
		})
	case x.Operation == "GetResourcePolicy":
		return strings.Replace(answer, `,"PolicyName":"default"`, "", 1)
	case x.Operation == "ListAliases":
		return strings.ReplaceAll(emptyAlias.ReplaceAllStringFunc(answer, func(alias string) string {
			if !strings.Contains(x.Answer, strings.TrimSuffix(alias, ",")) {
				return ""
			}
			return alias
		}), "},]", "}]")
	case x.Operation == "ListKeyRotations" && strings.Contains(answer, "IncludeKeyMaterial is valid only for"):
		return `{"__type":"UnsupportedOperationException"}`
	case x.Operation == "ListKeyRotations" || x.Operation == "GetKeyRotationStatus":
		return keyIDAsARN.ReplaceAllString(answer, `"KeyId":"`)
	case x.Operation == "GetPublicKey" && strings.HasSuffix(answer, ` is pending import."}`):
		return `{"__type":"UnsupportedOperationException"}` // as for any symmetric key
	}
	return answer
}

// wantAnswers sends the requests to every member, and expects the responses of the earlier version.
func (k *keptCluster) wantAnswers(all []archives.Exchange, passing bool) {
	k.t.Helper()
	for i := range k.Nodes {
		for _, x := range all {
			if x.Passing && !passing {
				continue
			}
			if status, answer := k.ask(i, &x); status != x.Status || answer != x.Answer && inOldFormat(&x, answer) != x.Answer {
				k.t.Errorf("node %d: %v\n got %d %s\nwant %d %s", i, &x, status, answer, x.Status, x.Answer)
			}
		}
	}
}

func keptKMIPAddr(i int) string { return fmt.Sprint("127.0.0.1:", 5696+i) }

// wantObjects reads the KMIP objects from every member, with the client's files of the earlier version.
func (k *keptCluster) wantObjects() {
	k.t.Helper()
	if k.kept.KMIP == nil {
		return
	}
	for i := range k.Nodes {
		for id, want := range k.kept.KMIP.Objects {
			conn, err := k.host.Network.Dial(k.t.Context(), keptKMIPAddr(i))
			if err != nil {
				k.t.Fatal(err)
			}
			if got := k.kept.KMIP.Read(k.t, conn, id); !bytes.Equal(got, want) {
				k.t.Errorf("node %d: KMIP object %s\n got %x\nwant %x", i, id, got, want)
			}
		}
	}
}

// forArchives runs a parallel subtest for each archive, in virtual time.
func forArchives(t *testing.T, names []string, test func(t *testing.T, name string)) {
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, name) })
		})
	}
}

// TestKeptDirectories opens the data directories of earlier versions, a minute after they stopped,
// and checks that everything is unchanged: keys with their policies, grants, tags and last uses,
// users, roles, accounts, ciphertexts, signatures, shared secrets and the usage totals.
func TestKeptDirectories(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forArchives(t, archives.Archives(t), func(t *testing.T, name string) {
		k := openKept(t, name, func(made time.Time) time.Time { return made.Add(time.Minute) })
		if k.kept.Usage != nil {
			k.wantUsage()
		}
		k.wantAnswers(k.kept.Reads, true)
		k.wantAnswers(k.kept.Uses, true)
		k.wantObjects()
		k.wantAuthors()
		k.undoRetirements()
	})
}

// TestKeptDirectoriesYearsLater opens the same directories after the nodes were off for three
// years. Their certificates expired long ago, but they must find each other and renew them.
// After kmsd resume, everything that had an expiration date is gone, and everything else still works.
func TestKeptDirectoriesYearsLater(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forArchives(t, archives.Archives(t), func(t *testing.T, name string) {
		k := openKept(t, name, func(made time.Time) time.Time { return made.AddDate(3, 0, 0) })
		until(t, "new certificates", func() bool {
			for _, m := range k.Nodes {
				if !m.Cluster().Status().CertificateEnds.After(k.clock.Wall()) {
					return false
				}
			}
			return true
		})
		k.operate("resume", "DeleteKey")
		if len(k.Nodes) > 1 { // a single node waits ten minutes before it trusts its clock
			k.awaitKeyDeletion()
		}
		k.wantAnswers(k.kept.Uses, false)
		k.wantObjects()
	})
}

// TestKeptTimeIsRepaired opens a directory that 6c52dfa wrote at what is now a future time.
func TestKeptTimeIsRepaired(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forArchives(t, []string{"6c52dfa-cluster"}, func(t *testing.T, name string) {
		k := openKept(t, name, func(made time.Time) time.Time { return made.Add(-30 * time.Minute) })
		member := k.Nodes[0].Cluster()
		k.operate("repair-time", "DeleteKey")
		if c := member.Clocks(); c.State.After(c.Wall) {
			t.Errorf("after the repair: %+v", c)
		}
		k.wantAnswers(k.kept.Uses, false)
	})
}

// operate runs a command that asks for confirmation. Its preview must contain a text.
func (k *keptCluster) operate(command, preview string) {
	k.t.Helper()
	if got := k.command(0, command); got.code == 0 || !strings.Contains(got.err, preview) {
		k.t.Fatalf("the preview of %s: %+v", command, got)
	}
	if got := k.command(0, command, "--yes"); got.code != 0 || !strings.Contains(got.err, preview) {
		k.t.Fatalf("%s: %+v", command, got)
	}
}

// awaitKeyDeletion waits until the key that was pending deletion has been deleted.
func (k *keptCluster) awaitKeyDeletion() {
	k.t.Helper()
	for _, x := range k.kept.Uses {
		if strings.HasSuffix(x.Answer, `is pending deletion."}`) {
			until(k.t, "the deletion of a key", func() bool {
				_, answer := k.ask(0, &x)
				return !strings.Contains(answer, "is pending deletion")
			})
			return
		}
	}
	k.t.Error("no key was pending deletion")
}
