package target

import (
	"cmp"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// DescribeAdmin returns what an admin command of a reach would call if it had the server's flags, and the
// source of that setting.
func (s *Server) DescribeAdmin(std *cli.Streams, reach Reach) (address, from string, err error) {
	a := Admin{Server: *s, Data: cmp.Or(std.Getenv("KMSD_DATA"), defaultData), reach: reach, Config: std.Getenv("KMSD_CONFIG")}
	if _, err := a.locate(std); err != nil {
		return "", "", err
	}
	switch {
	case a.HasEndpoint() && a.resolved != nil:
		return strings.Join(a.Endpoint, ","), a.resolved.Target().EndpointsFrom, nil
	case std.Getenv("KMSD_DATA") != "":
		return a.socket(std), "KMSD_DATA", nil
	case a.Config != "":
		return "the socket of the node that " + a.Config + " configures", "KMSD_CONFIG", nil
	}
	return a.socket(std), kmsclient.FromDefault, nil
}

// defaultData is the default of --data.
const defaultData = "/var/lib/kmsd"
