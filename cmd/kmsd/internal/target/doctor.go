package target

import (
	"context"
	"errors"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// SettleData decides between --data and the endpoint of kmsd doctor, by the rules of an admin command that only
// reads. The doctor cannot embed Admin, because its --data is one of a node's settings.
func (s *Server) SettleData(ctx context.Context, std *cli.Streams, parsed *kong.Context, dataDir string) error {
	a := Admin{Data: dataDir, Server: *s, reach: Cluster, flags: flagsOf(parsed)}
	note, err := a.settleData(ctx, std)
	if err != nil {
		return err
	}
	s.Endpoint = a.Endpoint
	return printNote(std, note)
}

// FollowProfile sets the endpoint of kmsd doctor to that of the selected profile, if it has one.
func (s *Server) FollowProfile(ctx context.Context, std *cli.Streams) error {
	client, err := Resolve(ctx, std, s.Options(""))
	if err != nil && s.Profile != "" {
		return err
	} else if err != nil {
		return nil // the machine's checks need no AWS configuration
	}
	configured := client.Target()
	switch {
	case client.UsesProfileEndpoint():
		s.Endpoint = configured.Endpoints
		return safetext.Fprintf(std.Err, "kmsd: checking the cluster of profile %s; for this machine, run: kmsd doctor --endpoint=\n", configured.Profile)
	case configured.Login == kmsclient.LoginUnused:
		return safetext.Fprintf(std.Err, "kmsd: checking this machine; for the cluster that you logged in to, run: kmsd doctor --profile %s\n", kmsclient.LoginProfile)
	case std.Getenv("AWS_ENDPOINT_URL") != "":
		return safetext.Fprintf(std.Err, "kmsd: checking this machine; for the cluster of your variables, run: kmsd doctor --endpoint \"$AWS_ENDPOINT_URL\"\n")
	}
	if l := findLogin(ctx, std, s.Profile); l != nil && len(l.hiddenBy) > 0 {
		l.needsSelection = true
		std.PrintError(errors.New("checking this machine\n" + l.hiddenAdvice()))
	}
	return nil
}
