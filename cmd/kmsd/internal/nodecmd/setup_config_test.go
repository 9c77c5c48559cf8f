package nodecmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
)

// The sizes follow the rule in the installation guide: four or seven times the limit, plus 20 GiB.
func TestAuditSize(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		volumeGiB uint64
		nodes     int
		want      string
	}{{0, 3, "64MiB"}, {8, 3, "512MiB"}, {30, 3, "2GiB"}, {100, 3, "20GiB"}, {90, 5, "10GiB"}, {5000, 3, "40GiB"}} {
		if got := auditSize(c.volumeGiB<<30, c.nodes); got != c.want {
			t.Errorf("%d GiB and %d nodes: got %s, want %s", c.volumeGiB, c.nodes, got, c.want)
		}
	}
}

func TestInheritedFlags(t *testing.T) {
	t.Parallel()
	defaults, err := settings.FromFile("")
	if err != nil {
		t.Fatal(err)
	}
	c := *defaults
	c.Name, c.Cluster.Advertise, c.Cluster.Listen = "kms1", "kms1.example.com:9500", "10.0.0.1:9500"
	c.Seal, c.SealSpare = "credential:kmsd-seal", "pkcs11:token=it's;object=a"
	c.API.Listen, c.API.Name, c.API.FastPath = []string{":8443"}, []string{"a.example.com", "b.example.com"}, false
	c.Traces.Endpoint = "https://user:password@traces.example.com"
	want := `--seal tpm --seal-spare 'pkcs11:token=it'\''s;object=a' --api-listen :8443 --api-name a.example.com,b.example.com --api-fast-path=false`
	if got := strings.Join(inheritedFlags(&c, defaults), " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
