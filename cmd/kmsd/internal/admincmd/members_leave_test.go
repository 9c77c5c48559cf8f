package admincmd

import (
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestLeadsOnlyTo(t *testing.T) {
	t.Parallel()
	members := []admin.Member{
		{MemberID: "a", Address: "10.0.0.1:9500", APIAddress: "kms1:443"},
		{MemberID: "b", Address: "10.0.0.2:9500", APIAddress: "shared:9400"},
		{MemberID: "c", Address: "10.0.0.3:9500", APIAddress: "shared:9400"},
	}
	for _, c := range []struct {
		endpoint, answering string
		want                bool
	}{
		{"https://KMS1/", "a", true},
		{"https://10.0.0.2:9400", "b", true},
		{"https://kms1", "b", false},      // another node has answered there
		{"https://kms1:8443", "a", false}, // a proxy on the node's machine
		{"https://shared:9400", "b", false},
		{"https://balancer", "a", false},
	} {
		if got := leadsOnlyTo(c.endpoint, members, c.answering); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
	if !leadsOnlyTo("https://balancer", members[:1], "a") {
		t.Error("a load balancer cannot choose in a cluster of one")
	}
}
