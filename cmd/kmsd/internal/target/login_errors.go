package target

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// regionalCodes are the errors that a call in the wrong Region gets.
var regionalCodes = []string{"AccessDeniedException", "NotFoundException", "ResourceNotFoundException", "ParameterNotFound"}

// credentialCodes are the other errors that a call with the wrong credential gets.
var credentialCodes = []string{
	"AccessDenied", "UnrecognizedClientException", "InvalidClientTokenId", "InvalidSignatureException", "SignatureDoesNotMatch",
	"ExpiredTokenException", "ExpiredToken",
}

// A configError means that the AWS configuration cannot be loaded, or names no cluster.
type configError struct{ error }

func (e configError) Unwrap() error { return e.error }

// explainVariables adds to a command's error which variables have overridden the user's login. It returns nil
// if they are not the cause. admin is nil unless the command uses the admin API.
func (s *Server) explainVariables(ctx context.Context, std *cli.Streams, parsed *kong.Context, admin *Admin, err error) error {
	if !dependsOnTarget(err) || (admin != nil && admin.meansLocalNode(std)) {
		return nil
	}
	l := findLogin(ctx, std, s.Profile)
	if l == nil {
		return nil
	}
	given := flagsOf(parsed).given
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if given["endpoint"] && !untrusted && !slices.ContainsFunc(s.Endpoint, l.hasURL) {
		return nil // the user has named another cluster
	}
	if !untrusted && l.isUnreachable(err) {
		return nil // the login would fail in the same way
	}
	if len(l.hiddenBy) > 0 && s.answeredByChosenCluster(ctx, std, err) {
		return nil // repeated with the login, the command would change another cluster or have other rights
	}
	if l.isHiddenByRejectedKey(std, err) {
		return s.offerLogins(ctx, std, parsed, admin, fmt.Errorf("%w\n%s", err, replacedKeyAdvice))
	}
	l.startsProgram = startsProgram(parsed)
	needsEndpoint := admin != nil && admin.ignoresLogin() && !given["endpoint"]
	l.needsSelection = l.needsSelection || given["endpoint"] || s.servesMachine
	l.withoutFlags = s.isPlugin
	namesRegion := given["region"] || slices.ContainsFunc(parsed.Args, func(arg string) bool { return strings.HasPrefix(arg, "arn:") })
	isRegional := dependsOnRegion(err) && (admin == nil || admin.reach.Has(Account))
	switch {
	case len(l.hiddenBy) > 0 && errors.Is(err, kmsclient.ErrNoEndpoint):
		return cli.Usagef("no endpoint is set\n%s", l.hiddenAdvice()) // without the advice to log in
	case len(l.hiddenBy) > 0 && needsEndpoint:
		return fmt.Errorf("%w\n%s", err, l.hiddenAdviceWithEndpoint())
	case len(l.hiddenBy) > 0:
		return fmt.Errorf("%w\n%s", err, l.hiddenAdvice())
	case l.needsSelection && !l.selected:
		return nil // the command would not use the login without the variables either
	case len(l.otherCA) > 0 && untrusted && !given["ca-bundle"]:
		return fmt.Errorf("%w\nAWS_CA_BUNDLE replaces your login's CA.\nTo use the login's, run: %s", err, safetext.UnsetVariables("AWS_CA_BUNDLE"))
	case len(l.otherRegion) > 0 && isRegional && !namesRegion:
		return fmt.Errorf("%w\nThe Region %s comes from %s, but your login's is %s.\nTo use the login's, run: %s",
			err, safetext.Line(std.Getenv(l.otherRegion[0])), l.otherRegion[0], l.region, safetext.UnsetVariables(l.otherRegion...))
	}
	return nil
}

// replacedKeyAdvice precedes the offer of a login, with which a service would get the person's rights.
const replacedKeyAdvice = "The access key comes from AWS_ACCESS_KEY_ID. If it was rotated or revoked, load the new variables."

// isHiddenByRejectedKey reports whether the variables, like an application's, name both a cluster and an access key that it rejects.
func (l *savedLogin) isHiddenByRejectedKey(std *cli.Streams, err error) bool {
	return isRejection(err) && variablesNameCluster(std) && l.isHiddenByKey()
}

// isRejection reports whether the server has not accepted the credentials, as opposed to denying them a permission.
func isRejection(err error) bool {
	return codeOf(err) != "AccessDenied" && slices.Contains(credentialCodes, codeOf(err))
}

func variablesNameCluster(std *cli.Streams) bool {
	return std.Getenv("AWS_ENDPOINT_URL") != "" || std.Getenv("KMSD_ENDPOINT") != ""
}

func startsProgram(parsed *kong.Context) bool { return strings.HasPrefix(parsed.Command(), "run ") }

func (l *savedLogin) isHiddenByKey() bool { return slices.Contains(l.hiddenBy, "AWS_ACCESS_KEY_ID") }

// isUnreachable reports whether an error says that one of the login's own endpoints did not answer.
func (l *savedLogin) isUnreachable(err error) bool {
	failure, ok := errors.AsType[*url.Error](err)
	return ok && slices.ContainsFunc(l.urls, func(own string) bool { return strings.HasPrefix(failure.URL+"/", own+"/") })
}

// ExplainForPlugin is explainVariables for an error that another program prints. Its user cannot pass flags.
func (s *Server) ExplainForPlugin(ctx context.Context, std *cli.Streams, parsed *kong.Context, err error) error {
	s.isPlugin = true
	return cmp.Or(s.explainVariables(ctx, std, parsed, nil, err), err)
}

// checkHidingCredential fails if the login's cluster rejects a credential that variables have put in the login's
// place. It must run before ResolveSource removes them, because explainVariables cannot name them afterward.
func checkHidingCredential(ctx context.Context, std *cli.Streams, client *kmsclient.Client) error {
	l := findLogin(ctx, std, "")
	target := client.Target()
	if l == nil || len(l.hiddenBy) == 0 || !slices.ContainsFunc(target.Endpoints, l.hasURL) || len(target.Services) > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := client.Caller(ctx)
	if kmsclient.Code(err) == "InvalidClientTokenId" {
		return err
	}
	return nil // the command's own calls report any other failure
}

// answeredByChosenCluster reports whether the variables that hide a login are meant for kmsd, as those of kmsd dev,
// an application or another login are: they lead to a cluster, which has accepted the credential.
func (s *Server) answeredByChosenCluster(ctx context.Context, std *cli.Streams, failure error) bool {
	accepted := dependsOnRegion(failure) || codeOf(failure) == "AccessDenied"
	if !accepted {
		return false
	}
	client, err := Resolve(ctx, std, s.Options(""))
	return err == nil && !client.Target().IsAWS()
}

// dependsOnTarget reports whether another endpoint, credential or Region could have prevented an error.
func dependsOnTarget(err error) bool {
	if err == nil || cli.ExitCode(err) == cli.ExitUnknown || errors.Is(err, context.Canceled) {
		return false
	}
	if dependsOnRegion(err) {
		return true
	}
	if code := codeOf(err); code != "" {
		return slices.Contains(credentialCodes, code)
	}
	_, called := errors.AsType[*kmsclient.Error](err)
	_, calledAdmin := errors.AsType[*adminclient.Error](err)
	_, misconfigured := errors.AsType[configError](err)
	return called || calledAdmin || misconfigured || errors.Is(err, kmsclient.ErrNoEndpoint) || errors.Is(err, adminclient.ErrNoCredentials)
}

func dependsOnRegion(err error) bool {
	_, elsewhere := errors.AsType[envelope.RegionError](err)
	return elsewhere || slices.Contains(regionalCodes, codeOf(err))
}

func codeOf(err error) string {
	if failure, ok := errors.AsType[*adminclient.Error](err); ok {
		return failure.Code
	}
	return kmsclient.Code(err)
}

// meansLocalNode reports whether the command is directed at this machine, whatever AWS's variables say.
func (a *Admin) meansLocalNode(std *cli.Streams) bool {
	if a.HasEndpoint() || a.useLogin {
		return false
	}
	return a.namesNode(std) || HasNode(std, a.Data) || !a.ignoresLogin() || a.reach.Has(Offline)
}

// ignoresLogin reports whether the command reaches the login's cluster only with --endpoint.
func (a *Admin) ignoresLogin() bool { return a.reach.changesOthers() || a.reach.Has(StaysLocal) }
