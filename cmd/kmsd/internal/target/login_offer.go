package target

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// offerLogins adds the flags of the user's logins to an error about missing or rejected credentials. admin is nil
// unless the command uses the admin API.
func (s *Server) offerLogins(ctx context.Context, std *cli.Streams, parsed *kong.Context, admin *Admin, err error) error {
	if !dependsOnTarget(err) || s.isPlugin {
		return err
	}
	used, unresolved := s.usedTarget(ctx, std, admin)
	needsMFA := s.defaultNeedsMFA(err, unresolved)
	if needsMFA {
		used = s.targetWithoutProfile(std)
	} else if unresolved != nil {
		return err
	}
	isMissing := needsMFA || lacksCredentials(err, used)
	if !isMissing && !mayReplaceRejected(parsed, admin, err) {
		return err
	}
	logins := readLogins(ctx, std.Getenv)
	var advice string
	switch {
	case len(used.Endpoints) > 0:
		advice = s.offerForEndpoint(logins, used)
	case isMissing || admin != nil: // otherwise AWS has rejected the credentials
		advice = offerAll(logins, used, admin != nil)
	}
	if advice == "" {
		return err
	}
	if startsProgram(parsed) && used.CredentialsFrom == keyVariable {
		advice += serviceWarning
	}
	return fmt.Errorf("%w%s", err, advice)
}

const keyVariable = "AWS_ACCESS_KEY_ID"

// usedTarget returns the endpoints that the command has called, and the source of its credentials.
func (s *Server) usedTarget(ctx context.Context, std *cli.Streams, admin *Admin) (kmsclient.Target, error) {
	if admin == nil {
		options := s.Options("")
		options.UseLogin = !s.servesMachine
		client, err := Resolve(ctx, std, options)
		if err != nil {
			return kmsclient.Target{}, err
		}
		return client.Target(), nil
	}
	client, err := admin.Resolve(std) // its options now have the login's endpoint, which a new client would take for a flag
	if err != nil {
		return kmsclient.Target{}, err
	}
	used := client.Target()
	used.Endpoints = admin.Endpoint
	return used, nil
}

// defaultNeedsMFA reports whether a command has failed because of mfa_serial in a profile that no flag names.
func (s *Server) defaultNeedsMFA(err, unresolved error) bool {
	_, misconfigured := errors.AsType[configError](err)
	return misconfigured && s.Profile == "" && errors.Is(unresolved, kmsclient.ErrNeedsMFA)
}

// targetWithoutProfile is usedTarget for a command whose profile cannot be loaded.
func (s *Server) targetWithoutProfile(std *cli.Streams) kmsclient.Target {
	if s.HasEndpoint() {
		return kmsclient.Target{Endpoints: s.Endpoint}
	}
	return kmsclient.Target{Endpoints: strings.Fields(std.Getenv("AWS_ENDPOINT_URL"))}
}

// lacksCredentials reports whether a command has failed because nothing selects credentials, or a cluster for them.
func lacksCredentials(err error, used kmsclient.Target) bool {
	causes := []error{adminclient.ErrNoCredentials, kmsclient.ErrNoCredentials, kmsclient.ErrNoEndpoint, errNoCluster}
	if slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) }) {
		return true
	}
	return used.CredentialsFrom == "" && kmsclient.AskedMetadataService(err)
}

// mayReplaceRejected reports whether credentials were rejected whose place a person's login may take.
func mayReplaceRejected(parsed *kong.Context, admin *Admin, err error) bool {
	switch {
	case !isRejection(err):
		return false
	case hasTwoSides(parsed): // they may be the source's
		return false
	case admin != nil && admin.mayOmitSignature && !admin.HasEndpoint(): // it needs none
		return false
	}
	return true
}

// readLogins returns the profiles that have an endpoint and a credential, as kmsd login saves them.
func readLogins(ctx context.Context, getenv func(string) string) (logins []*savedLogin) {
	for _, name := range kmsclient.FindProfileFiles(getenv).NamesWithEndpoint() {
		l := readLogin(ctx, getenv, name)
		if l != nil && !(kmsclient.Target{Endpoints: l.urls}).IsAWS() {
			logins = append(logins, l)
		}
	}
	return logins
}

// offerForEndpoint returns a line that names the logins for the command's endpoint. It returns "" if the command
// has used one of them, because another would act as someone else.
func (s *Server) offerForEndpoint(logins []*savedLogin, used kmsclient.Target) string {
	var flags []string
	for _, l := range logins {
		if !slices.ContainsFunc(used.Endpoints, l.hasURL) {
			continue
		}
		if l.isUsedBy(used) {
			return ""
		}
		flags = append(flags, "--profile "+l.name)
	}
	if len(flags) == 0 {
		return ""
	}
	choice := strings.Join(flags, " or ")
	switch {
	case s.Profile != "":
		return "\nYou have a login for this endpoint. Use " + choice
	case used.CredentialsFrom != "":
		return "\nTo use your login for this endpoint instead, add " + choice
	}
	return "\nYou have a login for this endpoint. Add " + choice
}

// offerAll returns a line for each login, for a command that has no endpoint.
func offerAll(logins []*savedLogin, used kmsclient.Target, needsEndpoint bool) (advice string) {
	for _, l := range logins {
		isOffered := l.name == kmsclient.LoginProfile && used.Login == kmsclient.LoginUnused // by SuggestEndpoint or a warning
		url := safetext.ShellWord(l.urls[0])
		switch {
		case isOffered || l.isUsedBy(used):
		case needsEndpoint:
			advice += "\nFor your login " + l.name + ", add: --endpoint " + url + " --profile " + l.name
		default:
			advice += "\nFor your login at " + url + ", add: --profile " + l.name
		}
	}
	return advice
}

func (l *savedLogin) isUsedBy(used kmsclient.Target) bool {
	return used.CredentialsFrom == "profile "+l.name
}
