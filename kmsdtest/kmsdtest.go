//go:build unix

package kmsdtest

import (
	"context"
	"log/slog"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/server"
)

// idleConnections is high enough for a test's concurrent calls to reuse their connections.
const idleConnections = 100

// Start starts an empty node on a free port, and returns the configuration for the AWS SDK's clients:
// the node's URL in BaseEndpoint, the Region us-east-1, and the root credential of account 123456789012.
// It neither reads nor sets AWS's environment variables and profiles.
//
// Each call starts a separate node, so tests can run in parallel. A cleanup function of t stops the node
// and deletes its data. If the node cannot start, Start calls t.Fatal. It uses real sockets, so call it
// outside a testing/synctest bubble.
func Start(t testing.TB) aws.Config {
	t.Helper()
	// The node must outlive t.Context, because the test's own cleanup functions may call it.
	ctx := context.Background()
	c, err := server.StartDev(ctx, &server.DevConfig{Nodes: 1, Listen: "127.0.0.1:0", Account: "123456789012"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatalf("kmsdtest: %v", err)
	}
	stopWatching := c.Watch(ctx, func(err error) { t.Errorf("kmsdtest: the node failed: %v", err) })
	transport := &http.Transport{MaxIdleConnsPerHost: idleConnections}
	t.Cleanup(func() {
		stopWatching()
		transport.CloseIdleConnections()
		stopping, cancel := context.WithTimeout(ctx, server.DevStopTimeout)
		defer cancel()
		if err := c.Stop(stopping); err != nil {
			t.Errorf("kmsdtest: stopping the node: %v", err)
		}
	})
	return aws.Config{
		BaseEndpoint: aws.String(c.Endpoint(0)),
		Region:       "us-east-1",
		Credentials:  credentials.NewStaticCredentialsProvider(c.Root.ID, c.Root.Secret, ""),
		HTTPClient:   &http.Client{Transport: transport},
	}
}
