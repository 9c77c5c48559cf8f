package trust_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
)

func noError[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// descend returns a member, and the lineage after its renewals (n), plain recoveries (r) and take-overs (t).
func descend(steps string) (member trust.Identity, lineage trust.Lineage) {
	id := func(i int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", i) }
	ca, node := noError(trust.NewAuthority(id(0), time.Now())), 1
	issue := func() (*trust.Credentials, []byte) {
		key := noError(trust.NewKey())
		cert := noError(ca.Issue(id(node), &key.PublicKey, time.Now()))
		return noError(trust.NewCredentials(cert, key, trust.EncodeBundle([][]byte{ca.Certificate()}))), cert
	}
	creds, cert := issue()
	member, lineage = creds.Identity(), trust.ParseLineage(cert)
	for _, step := range steps {
		endorse := creds.Endorse
		if step == 't' {
			endorse = creds.EndorseTakeOver
		}
		if step != 'n' {
			node++
		}
		creds, cert = issue()
		lineage = noError(endorse(lineage, cert))
	}
	return member, lineage
}

func TestOnlyAMembersTakeOverFences(t *testing.T) {
	t.Parallel()
	for steps, fences := range map[string]bool{"": false, "n": false, "r": false, "rt": false, "t": true, "nntn": true, "tr": true} {
		member, lineage := descend(steps)
		find := func(l trust.Lineage) *trust.TakeOver {
			return l.TakeOver(member.ClusterID, func(id string, spki [32]byte) bool { return id == member.NodeID && spki == member.SPKI })
		}
		if got := find(lineage); (got != nil) != fences || fences && find(got.Statement) == nil {
			t.Errorf("after %q: got %v", steps, got)
		}
		_, foreign := descend("t")
		if find(foreign) != nil || find(slices.Concat(foreign[:1], lineage[len(lineage)-1:])) != nil {
			t.Error("a take-over that another key has signed is accepted")
		}
	}
}
