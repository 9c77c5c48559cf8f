package nodecmd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// pollInterval is the delay between two looks at a starting node.
const pollInterval = 200 * time.Millisecond

// invite prints a command line for each further node, each with its own token. The cluster is valid even if that fails.
func (s *setupRun) invite(ctx context.Context, sealer seal.Sealer, founded *InitResult) error {
	s.say("The API CA, for AWS_CA_BUNDLE, is %s.\n", founded.CAFile)
	if s.Nodes == 1 {
		return nil
	}
	tokens, err := s.createTokens(ctx, sealer)
	if err != nil {
		s.say("No join tokens were created: %s\n", err.Error())
		return ctx.Err()
	}
	s.say("Run one of these lines on each of the other nodes. Keep them secret: each admits one node within an hour,\nand a node can read every key.\n")
	for _, token := range tokens {
		if err := s.std.Printf("  echo %s | %s --token -\n\n", token, s.joinLine()); err != nil {
			return cli.NotShown(err, "the join tokens", "The cluster exists. "+lostFirstSecrets+"\nTo start the node, run: "+s.again()+
				"\nTo get a join token then, run: "+doctor.FixAddNode)
		}
	}
	if s.Config.Site != "" {
		s.say("Add --site NAME to each line.\n")
	}
	s.invited = true
	return nil
}

// joinLine returns the command that joins another node with this node's settings.
func (s *setupRun) joinLine() string {
	words := []string{"sudo kmsd setup --join", safetext.ShellWord(s.Config.Cluster.Advertise)}
	if s.Nodes == 5 {
		words = append(words, "--nodes 5")
	}
	return strings.Join(append(words, s.inherited...), " ")
}

// createTokens runs the new node in this process for a moment. Unlike the service, that works
// without systemd, and without anyone entering shares.
func (s *setupRun) createTokens(ctx context.Context, sealer seal.Sealer) (tokens []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Wait)
	defer cancel()
	stop, err := s.runNode(ctx, sealer)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	client, err := socketClient(s.std, s.Config.Data)
	if err != nil {
		return nil, err
	}
	for len(tokens) < s.Nodes-1 {
		if err = client.Ready(ctx); err == nil {
			var token *admin.CreateJoinTokenResponse
			if token, err = client.Do(ctx, admin.CreateJoinToken, new(admin.CreateJoinTokenRequest)); err == nil {
				tokens = append(tokens, string(token.Token))
				continue
			}
		}
		if failure, ok := errors.AsType[*adminclient.Error](err); ok && failure.Outcome == adminclient.Unknown {
			return nil, err
		}
		if !pause(ctx) {
			return nil, err
		}
	}
	return tokens, nil
}

func (s *setupRun) runNode(ctx context.Context, sealer seal.Sealer) (stop func() error, err error) {
	server := &Server{Config: s.Config, sealer: sealer}
	server.Config.Audit.Stdout, server.Config.Audit.Await = false, nil // the service sends these records later
	std := *s.std
	std.Err, std.Getenv = io.Discard, func(string) string { return "" }
	std.QueueLog(server.Config.Log.Handler)
	n, err := server.open(ctx, slog.New(slog.DiscardHandler), &std)
	if err != nil {
		std.Flush()
		return nil, err
	}
	n.Serve(ctx)
	return func() error {
		defer std.Flush()
		stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), serverStop)
		defer cancel()
		return n.Stop(stopping)
	}, nil
}

// pause waits for pollInterval, and reports whether ctx is still alive.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(pollInterval):
		return true
	}
}
