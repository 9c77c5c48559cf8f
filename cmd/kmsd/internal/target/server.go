package target

import (
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Server has the flags with which every command finds its server. The tag of the embedding field sets
// endpointHelp, because the default endpoint depends on the kind of command.
type Server struct {
	Endpoint []string `env:"KMSD_ENDPOINT" placeholder:"URL" help:"${endpointHelp} Separate URLs with commas to fail over."`
	Profile  string   `placeholder:"NAME" help:"Profile in the shared AWS configuration. Default: AWS_PROFILE."`
	CABundle string   `name:"ca-bundle" env:"AWS_CA_BUNDLE" placeholder:"FILE" help:"PEM file with the CA certificates to trust. Default: the profile's ca_bundle, otherwise the system's CAs."`

	// servesMachine is set if the command never falls back to a person's login.
	servesMachine bool
	// isPlugin is set if another program chooses the command line.
	isPlugin bool
}

func (s *Server) serverFlags() *Server { return s }

// ClientServer has the flags of Server, and lets a repeated --endpoint add to the list. With Server alone,
// it replaces the list, so that an operator who overrides a script's endpoint never changes that cluster.
type ClientServer struct {
	Server `set:"endpointAdds=true"`
}

// HasEndpoint reports whether an endpoint is set.
func (s *Server) HasEndpoint() bool { return len(s.Endpoint) > 0 }

// Flags returns what a printed command needs in order to reach the same cluster from the same shell. Each flag
// begins with a space.
func (s *Server) Flags(std *cli.Streams) (flags string) {
	add := func(flag, value, variable string) {
		if value != "" && value != variable {
			flags += " --" + flag + " " + safetext.ShellWord(value)
		}
	}
	add("endpoint", strings.Join(s.Endpoint, ","), cli.TrimAtCommas(std.Getenv("KMSD_ENDPOINT")))
	add("profile", s.Profile, "")
	add("ca-bundle", s.CABundle, std.Getenv("AWS_CA_BUNDLE"))
	return flags
}

// Options returns the settings of a client that never defaults to AWS.
func (s *Server) Options(region string) kmsclient.Options {
	return kmsclient.Options{Endpoints: s.Endpoint, Profile: s.Profile, Region: region, CABundle: s.CABundle, NoAWS: true}
}
