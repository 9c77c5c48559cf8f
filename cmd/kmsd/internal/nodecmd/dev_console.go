package nodecmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/demo"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/server"
)

// fill adds the sample data, if it was asked for.
func (d *Dev) fill(ctx context.Context, c *server.DevCluster, std *cli.Streams) error {
	if !d.Demo {
		return nil
	}
	err := demo.Fill(ctx, demo.Config{
		Endpoint: c.Endpoint(0), Account: d.Account, Region: d.Region,
		AccessKeyID: c.Root.ID, SecretAccessKey: c.Root.Secret, Dial: std.Dial, Run: std.Run,
	})
	if err != nil {
		return fmt.Errorf("adding the sample data: %w", err)
	}
	return nil
}

// consoleHint returns the lines that say how to open the console, or "" if it is turned off. The
// cluster is useful without a link, so a failure only changes the text.
func (d *Dev) consoleHint(ctx context.Context, c *server.DevCluster, std *cli.Streams) string {
	if !d.Console.Enabled {
		return ""
	}
	link, err := d.consoleLink(ctx, c, std)
	if err != nil {
		return "To open the console, export the variables and run: kmsd console\n"
	}
	return "Console: " + link + "\n" +
		"This link works once, for five minutes. For another, export the variables and run: kmsd console\n"
}

func (d *Dev) consoleLink(ctx context.Context, c *server.DevCluster, std *cli.Streams) (string, error) {
	client, err := adminclient.New(adminclient.Config{
		Endpoint: c.Endpoint(0), Dial: std.Dial, UserAgent: "kmsd/" + version.Current().Version,
		Credentials: &adminclient.Credentials{AccessKeyID: c.Root.ID, SecretAccessKey: c.Root.Secret},
	})
	if err != nil {
		return "", err
	}
	return client.ConsoleLink(ctx, d.Region)
}
