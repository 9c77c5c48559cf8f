package kmsclient

import (
	"slices"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// sourceAdvice is the next step after a failure that the source's settings may have caused. The advice for a
// target names flags and variables, which would change the target.
func sourceAdvice(profile, settings string) string {
	return "Check " + settings + " in the profile " + safetext.ShellWord(profile) + ". Flags and variables apply only to the target."
}

// sourceProfile returns the profile's name if the client is a source, and otherwise "".
func (s *sources) sourceProfile() string {
	if !s.IsSource {
		return ""
	}
	return s.profileName()
}

// endpointProfile returns the profile's name if all endpoints come from it, and otherwise "".
func (c *Client) endpointProfile() string {
	from := "profile " + c.target.Profile
	elsewhere := func(e ServiceEndpoint) bool { return e.From != from }
	if c.target.EndpointsFrom != from || slices.ContainsFunc(c.target.Services, elsewhere) {
		return ""
	}
	return c.target.Profile
}

// whyNoKey names a mistake in the files that has left the client without credentials, or returns "".
func (s *sources) whyNoKey() string {
	if s.cfg.ConfigSources == nil { // a fixed configuration, such as that of Static
		return ""
	}
	return FindProfileFiles(s.Getenv).whyIgnored(s.profileName())
}

// signInAdvice returns the next step if the profile has failed to give credentials, and it or one from which
// it takes a role needs a person. Otherwise it returns "".
func (s *sources) signInAdvice() string {
	if s.credentialsFrom() != "profile "+s.profileName() {
		return ""
	}
	advice := ""
	for profile := &s.profile; profile != nil; profile = profile.Source {
		if usesIdentityCenter(profile) {
			return "If the session has ended, sign in again: aws sso login --profile " + safetext.ShellWord(profile.Profile)
		}
		if profile.RoleARN != "" && profile.MFASerial != "" {
			advice = "Try again with a new MFA code, or check role_arn and mfa_serial in the profile " + safetext.ShellWord(profile.Profile) + "."
		}
	}
	return advice
}

func usesIdentityCenter(profile *config.SharedConfig) bool {
	return profile.SSOSessionName != "" || profile.SSOStartURL != ""
}
