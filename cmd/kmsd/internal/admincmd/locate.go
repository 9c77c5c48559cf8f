package admincmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/client/adminclient"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// These admin commands use the AWS configuration's endpoint, or else the login, on a machine without a node. They
// only read, or act on the caller's own account. A leftover variable must never decide which cluster an operator changes.
var (
	// localReads work on a node without credentials, so they never use the login there.
	localReads = []string{"status", "members", "ca", "kmip ca", "usage", "audit search", "policy review", "sso show", "backup compare"}
	// accountReads are the localReads that any account can use.
	accountReads = []string{"usage", "audit search", "policy review"}
	// signedCalls also use the login on a node, because it applies only if there are no other credentials.
	signedCalls = []string{
		"token list", "account list", "xks list", "config get", "explain", "key list", "key move-values", "key reset-agreement", "restore-agreement",
	}
)

// Locate decides which node an admin command calls. It does nothing for other commands.
func Locate(std *cli.Streams, parsed *kong.Context) error {
	if command, ok := parsed.Selected().Target.Addr().Interface().(locator); ok {
		return command.locate(std, parsed)
	}
	return nil
}

type locator interface {
	locate(*cli.Streams, *kong.Context) error
}

func (o *operator) locate(std *cli.Streams, parsed *kong.Context) error {
	given := map[string]bool{}
	for _, p := range parsed.Path {
		if p.Flag != nil {
			given[p.Flag.Name] = true
		} else if p.Positional != nil {
			given[p.Positional.Name] = true
		}
	}
	command := parsed.Selected().Path()
	namesNode := o.HasEndpoint() || given["data"] || given["endpoint"] || given["dir"] || given["audit-dir"] ||
		o.Config+std.Getenv("KMSD_DATA")+std.Getenv("KMSD_AUDIT_DIR") != ""
	var mayFollow bool
	if !namesNode {
		mayFollow, o.useLogin = o.fallbacks(std, command)
	}
	client, err := o.resolve(std)
	if err != nil && (mayFollow || o.Profile != "") {
		return err
	} else if err != nil {
		return nil // the command may need nothing from the AWS configuration
	}
	target := client.Target()
	mayFollow = mayFollow || target.Login == kmsclient.LoginUsed
	o.loginUnused = mayFollow && target.Login != kmsclient.LoginIrrelevant
	// The default profile may be meant for AWS.
	chosen := mayFollow || o.Profile+std.Getenv("AWS_PROFILE") != "" || o.HasEndpoint() && client.UsesProfileEndpoint()
	for _, flag := range parsed.Flags() {
		if chosen && flag.Name == "region" && flag.HasDefault && !given["region"] && std.Getenv("AWS_DEFAULT_REGION") == "" {
			flag.Target.SetString(target.Region)
		}
	}
	switch {
	case o.HasEndpoint() || len(target.Endpoints) == 0 || given["dir"]:
	case mayFollow && command == "status": // it concerns one node
		o.Endpoint = target.Endpoints[:1]
	case mayFollow:
		o.Endpoint = target.Endpoints
		if std.HasNode(o.Data) && !strings.HasPrefix(command, "key ") { // all key commands use the login
			return safetext.Fprintf(std.Err, "kmsd: using your login at %s; --data selects the local node\n", o.Endpoint[0])
		}
	case command == "sso setup", command == "sso remove": // they never use the local node
	case std.HasNode(o.Data):
		return safetext.Fprintf(std.Err, "kmsd: using the local node in %s, not the endpoint from %s; --endpoint selects another node\n", o.Data, target.EndpointsFrom)
	default:
		o.ignored = target.EndpointsFrom
	}
	return nil
}

// fallbacks reports whether a command that names no node may use the AWS configuration's endpoint, and the login.
func (o *operator) fallbacks(std *cli.Streams, command string) (endpoint, login bool) {
	hasNode := std.HasNode(o.Data)
	switch {
	case slices.Contains(signedCalls, command):
		return !hasNode, true
	case hasNode || !slices.Contains(localReads, command):
		return false, false
	case slices.Contains(accountReads, command) || !std.CanSee(filepath.Join(o.Data, ownersocket.AdminName)):
		return true, true
	}
	// A socket without a node is that of kmsd dev. A login must not redirect the scripts that call it.
	return command != "backup compare", false
}

// resolve loads the AWS configuration, which involves no waiting.
func (o *operator) resolve(std *cli.Streams) (_ *kmsclient.Client, err error) {
	if o.resolved == nil {
		options := o.Options(o.region)
		options.UseLogin = o.useLogin
		o.resolved, err = target.Resolve(context.Background(), std, options)
	}
	return o.resolved, err
}

// requireEndpoint sets the endpoint and the Region of a command that never uses the admin socket.
func (o *operator) requireEndpoint(std *cli.Streams) (kmsclient.Target, error) {
	client, err := o.resolve(std)
	if err != nil {
		return kmsclient.Target{}, err
	}
	target := client.Target()
	if len(target.Endpoints) == 0 && target.Login != kmsclient.LoginIrrelevant {
		return target, cli.Usagef("name the cluster's URL with --endpoint, or your login with --profile %s", kmsclient.LoginProfile)
	}
	if len(target.Endpoints) == 0 {
		return target, usageError("name the cluster's URL with --endpoint or AWS_ENDPOINT_URL")
	}
	o.Endpoint, o.region = target.Endpoints, target.Region
	return target, nil
}

func (o *operator) credentials(ctx context.Context, std *cli.Streams) (*adminclient.Credentials, error) {
	if id := std.Getenv("AWS_ACCESS_KEY_ID"); id != "" && o.Profile == "" { // also if the shared files are broken
		return &adminclient.Credentials{
			AccessKeyID: id, SecretAccessKey: std.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: std.Getenv("AWS_SESSION_TOKEN"),
		}, nil
	}
	client, err := o.resolve(std)
	if err != nil {
		return nil, fmt.Errorf("looking for credentials: %v", err)
	}
	found, err := client.Credentials(ctx)
	if errors.Is(err, kmsclient.ErrNoCredentials) && client.Target().Login == kmsclient.LoginUnused {
		return nil, fmt.Errorf("%w\n%s", adminclient.ErrNoCredentials, o.suggestEndpoint(ctx, std))
	}
	if errors.Is(err, kmsclient.ErrNoCredentials) {
		return nil, fmt.Errorf("%w; %w", adminclient.ErrNoCredentials, err)
	} else if err != nil {
		return nil, fmt.Errorf("looking for credentials: %w", err)
	}
	return &adminclient.Credentials{AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey, SessionToken: found.SessionToken}, nil
}

// tlsConfig returns nil for the system's CAs.
func (o *operator) tlsConfig(std *cli.Streams) (*tls.Config, error) {
	usesTLS := slices.ContainsFunc(o.Endpoint, func(url string) bool { return !strings.HasPrefix(url, "http://") })
	if o.CABundle == "" && !usesTLS {
		return nil, nil
	}
	path, pool := o.CABundle, x509.NewCertPool()
	if path == "" {
		client, err := o.resolve(std)
		if err != nil || client.Target().CABundle == "" {
			return nil, nil // the command may need nothing from the AWS configuration
		}
		path = client.Target().CABundle
		// A profile that neither was named nor has the endpoint may be meant for another server.
		if system, err := x509.SystemCertPool(); err == nil && o.Profile == "" && !client.UsesProfileEndpoint() {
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
