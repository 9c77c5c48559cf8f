package target

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

func (a *Admin) credentials(ctx context.Context, std *cli.Streams) (*adminclient.Credentials, error) {
	if a.ignoresCredentials {
		return nil, adminclient.ErrNoCredentials
	}
	if id := std.Getenv("AWS_ACCESS_KEY_ID"); id != "" && a.Profile == "" { // also if the shared files are broken
		return &adminclient.Credentials{
			AccessKeyID: id, SecretAccessKey: std.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: std.Getenv("AWS_SESSION_TOKEN"),
		}, nil
	}
	client, err := a.Resolve(std)
	if err != nil {
		return nil, configError{fmt.Errorf("looking for credentials: %v", err)}
	}
	found, err := client.Credentials(ctx)
	if errors.Is(err, kmsclient.ErrNoCredentials) && client.Target().Login == kmsclient.LoginUnused {
		return nil, fmt.Errorf("%w\n%s", adminclient.ErrNoCredentials, a.SuggestEndpoint(ctx, std))
	}
	if errors.Is(err, kmsclient.ErrNoCredentials) {
		return nil, fmt.Errorf("%w; %w", adminclient.ErrNoCredentials, err)
	} else if err != nil {
		return nil, configError{fmt.Errorf("looking for credentials: %w", err)}
	}
	return &adminclient.Credentials{AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey, SessionToken: found.SessionToken}, nil
}

// SignsWithVariables reports whether the command takes the credentials in the caller's variables for an operator's.
func (a *Admin) SignsWithVariables() bool {
	return a.Profile == "" && (a.HasEndpoint() || !a.reach.Has(Unsigned))
}

// tlsConfig returns the TLS settings with the CAs that the command trusts, or nil for the system's CAs.
func (a *Admin) tlsConfig(std *cli.Streams) (*tls.Config, error) {
	usesTLS := slices.ContainsFunc(a.Endpoint, func(url string) bool { return !strings.HasPrefix(url, "http://") })
	if a.CABundle == "" && !usesTLS {
		return nil, nil
	}
	path, pool := a.CABundle, x509.NewCertPool()
	if path == "" {
		client, err := a.Resolve(std)
		if err != nil || client.Target().CABundle == "" {
			return nil, nil // the command may need nothing from the AWS configuration
		}
		path = client.Target().CABundle
		// A profile that neither was named nor has the endpoint may be meant for another server.
		if system, err := x509.SystemCertPool(); err == nil && a.Profile == "" && !client.UsesProfileEndpoint() {
			pool = system
		}
	}
	bundle, err := kmsclient.ReadCABundle(path)
	if unreadable, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("reading --ca-bundle: %w", unreadable)
	} else if err != nil {
		return nil, fmt.Errorf("--ca-bundle: %w", err)
	}
	pool.AppendCertsFromPEM(bundle)
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}, nil
}

// SuggestEndpoint names the flags that select the cluster of the user's other commands.
func (a *Admin) SuggestEndpoint(ctx context.Context, std *cli.Streams) string {
	options := a.Options("")
	options.UseLogin = true
	client, err := Resolve(ctx, std, options)
	if err != nil || len(client.Target().Endpoints) == 0 {
		return suggestLogin(ctx, std)
	}
	if l := findLogin(ctx, std, a.Profile); l != nil && len(l.hiddenBy) > 0 && client.UsesProfileEndpoint() && l.selected {
		return l.hiddenAdviceWithEndpoint() // the login's endpoint would get another credential
	}
	flags := "--endpoint " + safetext.ShellWord(client.Target().Endpoints[0])
	if client.Target().Login == kmsclient.LoginUsed {
		flags += " --profile " + kmsclient.LoginProfile
	}
	return "For the cluster that your other commands use, add: " + flags
}

// suggestLogin is SuggestEndpoint for a user whose other commands have no cluster either.
func suggestLogin(ctx context.Context, std *cli.Streams) string {
	l := findLogin(ctx, std, "")
	if l == nil {
		return "Run kmsd login URL, and add: --endpoint URL --profile " + kmsclient.LoginProfile
	}
	if len(l.hiddenBy) > 0 {
		return l.hiddenAdviceWithEndpoint()
	}
	return "For the cluster that you logged in to, add: --endpoint " + safetext.ShellWord(l.urls[0]) + " --profile " + kmsclient.LoginProfile
}
