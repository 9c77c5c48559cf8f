package kmsclient

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// LoginProfile is the profile that kmsd login writes by default.
const LoginProfile = "kmsd"

// SelectingVariables returns the variables that name a profile, a credential or an endpoint.
func SelectingVariables() []string {
	names := strings.Fields(`AWS_PROFILE AWS_DEFAULT_PROFILE AWS_ENDPOINT_URL AWS_IGNORE_CONFIGURED_ENDPOINT_URLS
AWS_ACCESS_KEY_ID AWS_ACCESS_KEY AWS_SECRET_ACCESS_KEY AWS_SECRET_KEY AWS_SESSION_TOKEN AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE
AWS_CONTAINER_CREDENTIALS_FULL_URI AWS_CONTAINER_CREDENTIALS_RELATIVE_URI ` + GitHubAudienceVariable)
	for _, s := range services {
		names = append(names, "AWS_ENDPOINT_URL_"+s.id)
	}
	return names
}

// LoginState says what a client does with LoginProfile when no flag or variable has selected anything.
type LoginState int

// The states.
const (
	LoginIrrelevant LoginState = iota // it has no endpoint, or something else is selected
	LoginUsed
	LoginShadowed // the default profile names an endpoint or a credential
	LoginUnused   // the client does not have Options.UseLogin
)

func findLogin(ctx context.Context, o Options) LoginState {
	if o.selectsTarget() || !hasProfileFiles(o.Getenv) {
		return LoginIrrelevant
	}
	files := FindProfileFiles(o.Getenv)
	profile, err := files.Read(ctx, LoginProfile)
	switch {
	case err != nil || profile.BaseEndpoint == "":
		return LoginIrrelevant
	case !o.UseLogin:
		return LoginUnused
	case files.DefaultSelectsTarget(ctx):
		return LoginShadowed
	}
	return LoginUsed
}

// selectsTarget reports whether a flag or a variable names a profile, an endpoint or a credential.
func (o Options) selectsTarget() bool {
	isSet := func(name string) bool { return o.Getenv(name) != "" }
	return len(o.Endpoints) > 0 || o.Profile != "" || slices.ContainsFunc(SelectingVariables(), isSet)
}

// hasProfileFiles reports whether the environment says where the files are. A process with an empty
// environment, such as a test, must not act with its user's login.
func hasProfileFiles(getenv func(string) string) bool {
	return getenv(HomeVariable) != "" || getenv("AWS_CONFIG_FILE") != ""
}

// DefaultSelectsTarget reports whether the default profile may name an endpoint or a credential.
func (f ProfileFiles) DefaultSelectsTarget(ctx context.Context) bool {
	profile, err := f.Read(ctx, "default")
	return err != nil || profile.BaseEndpoint != "" || profile.ServicesSectionName != "" || profile.RoleARN != "" || hasCredentials(&profile)
}

// LoginDir returns the directory for those parts of a login that AWS's files have no setting for.
func (f ProfileFiles) LoginDir(profile string) string {
	return filepath.Join(filepath.Dir(f.Config), "kmsd-login-"+profile)
}

// EndpointsFile returns the file that lists a login's URLs, one on each line, if it has several.
func (f ProfileFiles) EndpointsFile(profile string) string {
	return filepath.Join(f.LoginDir(profile), "endpoints")
}

// Endpoints returns all URLs of a profile's login if url is the first of them, and otherwise only url.
func (f ProfileFiles) Endpoints(profile, url string) []string {
	text, _ := bounded.ReadFile(f.EndpointsFile(profile), bounded.DefaultLimit) // most profiles have none
	if urls := strings.Fields(string(text)); len(urls) > 0 && urls[0] == url {
		return urls
	}
	return []string{url}
}

// withOtherNodes is Endpoints for a URL that may come from elsewhere than the profile.
func (s *sources) withOtherNodes(url string) []string {
	if url != s.profile.BaseEndpoint {
		return []string{url}
	}
	return FindProfileFiles(s.Getenv).Endpoints(s.profileName(), url)
}

// SignInFile is the file in LoginDir that holds a single sign-on.
const SignInFile = "sso.json"

// usesSignOn reports whether the credentials come from the credential_process that kmsd login --sso saves.
func (s *sources) usesSignOn() bool {
	fromProfile := s.credentialsFrom() == "profile "+s.profileName() && !s.profile.Credentials.HasKeys()
	return fromProfile && strings.Contains(s.profile.CredentialProcess, " credentials --cluster ")
}

// signInCommand returns the command that repeats the single sign-on, or "" for other credentials.
func (s *sources) signInCommand() string {
	if !s.usesSignOn() {
		return ""
	}
	saved := struct{ Command string }{"kmsd login URL --sso"}
	text, _ := bounded.ReadFile(filepath.Join(FindProfileFiles(s.Getenv).LoginDir(s.profileName()), SignInFile), bounded.DefaultLimit)
	defer clear(text)
	_ = json.Unmarshal(text, &saved)    // the file only improves the advice
	return safetext.Line(saved.Command) // shortening it could remove a closing quote
}
