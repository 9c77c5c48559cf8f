package integration_test

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// TestJoinRefused tries to join with invalid tokens. Nothing about the cluster is disclosed, no
// member is added, and a valid token still works.
func TestJoinRefused(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f, other := startOne(t), startOne(t)
	first := f.members[0]
	good, foreign := strings.Split(f.token(), "."), strings.Split(other.token(), ".")
	if len(good) != 4 || len(foreign) != 4 {
		t.Fatal("a token does not have four parts")
	}
	second := strings.Split(f.token(), ".")
	used := f.token()
	f.join(used)
	with := func(pin, id, secret string) string { return strings.Join([]string{"kmsd1", pin, id, secret}, ".") }

	for name, try := range map[string]struct{ token, addr, text string }{
		"wrong pin":          {with(foreign[1], good[2], good[3]), first.cluster, ""},
		"wrong address":      {with(good[1], good[2], good[3]), other.members[0].cluster, ""},
		"wrong secret":       {with(good[1], good[2], second[3]), first.cluster, "has not proved"},
		"unknown id":         {with(good[1], foreign[2], good[3]), first.cluster, "unknown"},
		"of another cluster": {with(good[1], foreign[2], foreign[3]), first.cluster, "unknown"},
		"used up":            {used, first.cluster, "used"},
		"expired":            {f.expiredToken(), first.cluster, "expired"},
		"no token":           {"kmsd1.x", first.cluster, ""},
	} {
		f.refuses(t, name, try.token, try.addr, try.text)
	}
	if n := f.memberCount(); n != 2 {
		t.Errorf("the cluster has %d members, want 2", n)
	}
	f.join(with(good[1], good[2], good[3]))
}

// expiredToken creates a token and waits until it has expired.
func (f *deployment) expiredToken() string {
	f.t.Helper()
	var made struct {
		Token   string
		Expires time.Time
	}
	f.json(f.alive()[0].admin("token", "create", "--json", "--ttl", "1s"), &made)
	<-time.After(time.Until(made.Expires.Add(time.Second)))
	return made.Token
}

// refuses checks that a join is refused.
func (f *deployment) refuses(t *testing.T, name, token, addr, text string) {
	t.Helper()
	dir := t.TempDir()
	args := []string{"--data", filepath.Join(dir, "data"), "--seal", "file:" + filepath.Join(dir, "seal.key"), "--seal-on-same-disk",
		"--cluster-listen", testport.Addr(t), "--api-listen", testport.Addr(t)}
	r := runCommand(t, nil, append(append([]string{"join", "--token", token}, args...), addr)...)
	if r.code == 0 || !strings.Contains(r.stderr, text) {
		t.Errorf("%s: code %d, %q, want a refusal with %q", name, r.code, r.stderr, text)
	}
	if secret := token[strings.LastIndex(token, ".")+1:]; len(secret) > 12 && strings.Contains(r.stderr+r.stdout, secret) {
		t.Errorf("%s: the token's secret is shown: %s", name, r.stderr)
	}
	if _, err := os.Stat(filepath.Join(dir, "data", "node.json")); !os.IsNotExist(err) {
		t.Errorf("%s: the directory holds a node: %v", name, err)
	}
}

// TestTwoClusters starts a node of one cluster at the address of another cluster's member. Neither
// accepts the other.
func TestTwoClusters(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f, other := startOne(t), startOne(t)
	second := f.join(f.token())
	first, outsider := f.members[0], other.members[0]
	id, _ := create(t, f.kms(first))
	must(t, "stopping a member", 0, second.Stop())
	must(t, "stopping the other cluster's node", 0, outsider.Stop())
	foreign := other.steal(outsider).PeerCredentials()
	outsider.cluster, second.cluster = second.cluster, outsider.cluster
	outsider.configure()
	outsider.launch()
	outsider.awaitReady()
	poll(t, pollInterval, "the two to meet", func() bool {
		return strings.Contains(outsider.Stderr.String(), "connection to the cluster port refused")
	})
	first.refuses("a node of the second cluster", foreign)
	outsider.refuses("a node of the first cluster", f.steal(second).PeerCredentials())
	if r := outsider.run("join", "--token", f.token(), first.cluster); r.code == 0 {
		t.Error("a node of another cluster joins")
	}
	f.checkApart(first, id, 2)
	other.checkApart(outsider, "", 1)

	second.configure()
	second.launch() // at the outsider's old address
	second.awaitReady()
	f.checkApart(second, id, 2)
	f.checkDigests()
}

// checkApart checks that a node serves its own cluster and knows no other.
func (f *deployment) checkApart(m *member, key string, members int) {
	f.t.Helper()
	m.awaitReady()
	if s := m.status(); s.ClusterID != f.root.ClusterID || s.NodeID != m.id {
		f.t.Errorf("%s says that it is node %s of cluster %s", m.name, s.NodeID, s.ClusterID)
	}
	if n := f.memberCount(); n != members {
		f.t.Errorf("there are %d members, want %d", n, members)
	}
	if ids := listKeys(f.t, f.kms(m)); key != "" && (len(ids) != 1 || ids[0] != key) || key == "" && len(ids) > 0 {
		f.t.Errorf("%s has the keys %q, want %q", m.name, ids, key)
	}
}

// concurrentFrames is the number of connections that announce the same frame at once. It is below
// the limit on concurrent unauthenticated peers.
const concurrentFrames = 8

// TestFramesAreBounded announces oversized messages, as a non-member and as a member. They must be
// refused based on their length.
func TestFramesAreBounded(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	only := f.members[0]
	must(t, "stopping the node", 0, only.Stop())
	own := f.steal(only).PeerCredentials()
	only.launch()
	only.awaitReady()
	only.rejectsFrames("a non-member", 64<<10, `msg="a non-member connected but sent no request".* err="malformed frame"`, func() (*testkit.PeerConn, error) {
		return testkit.DialJoin(t.Context(), only.cluster)
	})
	only.rejectsFrames("a member", 1<<20, `msg="closing a member's connection".* err="malformed frame: length \d+"`, func() (*testkit.PeerConn, error) {
		guest, err := own.DialMember(t.Context(), testkit.ProtocolRPC, only.cluster, f.root.ClusterID, only.id)
		if err == nil {
			err = guest.FinishReply()
		}
		return guest, err
	})
	only.awaitReady()
	only.admits("a member", own)
}

// rejectsFrames announces messages longer than a limit, and checks that the node closes each
// connection without a response and logs the reason.
func (m *member) rejectsFrames(name string, limit uint32, line string, connect func() (*testkit.PeerConn, error)) {
	t := m.f.t
	t.Helper()
	var all sync.WaitGroup
	for _, length := range []uint32{limit + 1, math.MaxUint32} {
		for range concurrentFrames {
			all.Go(func() {
				guest, err := connect()
				if err != nil {
					t.Errorf("connecting as %s: %v", name, err)
					return
				}
				defer guest.Close()
				if err := guest.Ask(testkit.Length(length)); !errors.Is(err, testkit.ErrRejected) {
					t.Errorf("%s announces %d bytes: %v, want to be turned away", name, length, err)
				}
			})
		}
	}
	all.Wait()
	said := regexp.MustCompile(line)
	poll(t, pollInterval, "the node to say why it hung up on "+name, func() bool {
		return len(said.FindAllString(m.Stderr.String(), -1)) == 2*concurrentFrames
	})
}
