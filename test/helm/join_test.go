//go:build slow

package helm_test

import (
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"os"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

func (s *site) readToken(p *pod) string {
	token, _ := os.ReadFile(p.root() + "/var/run/secrets/kmsd/token") // a pod may have ended before it had one
	if len(token) == 0 {
		return "(this pod had no token)"
	}
	return string(token)
}

// join asks to join with a token, at the address of a pod.
func (s *site) join(token, name string) error {
	dir := s.t.TempDir()
	sealer, err := seal.CreateFile(dir + "/seal.key")
	check(s.t, err)
	pin, err := hex.DecodeString(s.marker().Data["pin"])
	check(s.t, err)
	cfg := cluster.JoinConfig{
		DataDir: dir + "/node", Seal: sealer, Bearer: &cluster.Bearer{Token: token, Pin: [32]byte(pin)},
		Advertise: name + ".kmsd-peers." + s.namespace + ".svc.cluster.local:9500", Logger: slog.New(slog.DiscardHandler),
	}
	for _, p := range s.current() {
		cfg.Addrs = append(cfg.Addrs, p.address("cluster"))
	}
	return cluster.JoinCluster(context.Background(), cfg)
}

func (s *site) wantRefused(token, name, why string) {
	s.t.Helper()
	var refusal *awstypes.Error
	realcluster.Until(s.t, "the leader's refusal", func() bool {
		err := s.join(token, name)
		if err == nil {
			s.t.Fatalf("a node was admitted, although %s", why)
		}
		return errors.As(err, &refusal)
	})
	if !strings.Contains(refusal.Message, why) {
		s.t.Errorf("got %v, want %q", refusal, why)
	}
}

// checkJoinTokens presents the API server's real tokens, none of which may change the members.
func (s *site) checkJoinTokens() {
	p := s.pod("kmsd-2")
	token := func(account, audience string, bound *metadata) string {
		text, err := s.api.token(s.namespace, account, audience, bound)
		check(s.t, err)
		return text
	}
	s.wantRefused(token("kmsd", "", &p.Metadata), "kmsd-2", "its audience")
	s.wantRefused(token("kmsd", "kmsd-join", nil), "kmsd-2", "not bound to a pod")
	s.wantRefused(token("default", "kmsd-join", nil), "kmsd-2", "another service account")
	s.wantRefused(s.readToken(p), "kmsd-1", "does not have the node's address")
	s.wantRefused(s.readToken(p), "kmsd-3", "does not have the node's address")
	if err := s.join(s.readToken(p), "kmsd-2"); err == nil {
		s.t.Error("a token has replaced its pod's running member")
	}
	if events := s.awaitEvents("AuthorizePodJoin", 2+5); !strings.Contains(events, p.Metadata.UID) {
		s.t.Errorf("the audit log does not name the pod:\n%s", events)
	}
	if got := s.sh("kubectl auth can-i --list --as system:serviceaccount:$NAMESPACE:kmsd"); strings.Contains(got, "delete") {
		s.t.Errorf("the pods may delete something:\n%s", got)
	}
}
