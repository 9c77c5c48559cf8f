package machine

import (
	"maps"
	"slices"
)

// A Role says what the caller's own variables mean to a command. In every role, the EnvironmentFile
// wins, the caller's variables fill its gaps, and credentials come from only one of the two.
type Role int

// The roles.
const (
	// Checker is for a command that has to find out what the service could do.
	Checker Role = iota
	// Repairer is for a command that uses the AWS credentials that are passed by hand, if there are any.
	Repairer
	// Client is for a command that also calls the cluster, so that the caller's CA, endpoint and proxy
	// are meant for that.
	Client
	// Administrator is a Client that signs those calls with the credentials in the caller's variables.
	Administrator
)

// chooseVariables sets s.own. If the caller has chosen AWS files that only root can read, it gives up the
// service's user. With mayDefault, root's default files count as chosen if the service has no credentials.
func (s *Service) chooseVariables(mayDefault bool) {
	s.usesCallersCredentials = s.role == Repairer && s.callers.passCredentials()
	hasProfiles := s.file.has(isProfile) || (s.user != nil && s.file.awsFiles(s.user.home).hasContent())
	hasCredentials := hasProfiles || s.file.has(isIdentity)
	file := maps.Clone(s.file)
	if s.usesCallersCredentials {
		file.drop(isIdentity)
		file.drop(s.callers.namesProfile)
	}
	s.own = s.callersRest(hasProfiles)
	maps.Copy(s.own, file)

	callerChooses := s.usesCallersCredentials || (mayDefault && !hasCredentials)
	if s.user != nil && callerChooses && !file.has(isProfile) && s.needsRoot() {
		s.user = nil
		maps.Copy(s.own, s.own.awsFiles(s.callers["HOME"])) // the very files that were checked
	}
	if s.user != nil {
		maps.Copy(s.own, s.own.awsFiles(s.user.home)) // the SDK looks up the home directory only when the process starts
		maps.Copy(s.own, variables{"HOME": s.user.home, "USER": s.user.Name, "LOGNAME": s.user.Name})
		maps.Copy(s.own, file)
	}
	s.addSystemCAs()
}

// callersRest returns those of the caller's variables that neither override nor mix with the service's.
func (s *Service) callersRest(hasProfiles bool) variables {
	rest := maps.Clone(s.callers)
	switch {
	case s.usesCallersCredentials:
	case hasProfiles: // a variable would override the profile's setting
		rest.drop(isForCluster)
		rest.drop(isEndpoint)
	case s.areForCluster():
		rest.drop(isForCluster)
	case s.file.has(isIdentity):
		rest.drop(isCredential)
	}
	for _, f := range []family{isProxy, isRegion} {
		if s.file.has(f) {
			rest.drop(f)
		}
	}
	if s.file["AWS_ENDPOINT_URL"] != "" { // the endpoint of a single service would override it
		rest.drop(isEndpoint)
	}
	return rest
}

// areForCluster reports whether the caller's variables are an administrator's, and not the service's.
func (s *Service) areForCluster() bool {
	const keyID = "AWS_ACCESS_KEY_ID"
	switch {
	case s.file.has(isIdentity):
		hasOtherKey := s.callers[keyID] != "" && s.callers[keyID] != s.file[keyID]
		return hasOtherKey || s.role == Client || s.role == Administrator
	case s.role == Administrator: // a caller who is the service's user, without a file, has the service's variables
		return s.user != nil || s.file.has(isForCluster)
	}
	return false
}

// passCredentials reports whether the variables select AWS credentials.
func (v variables) passCredentials() bool {
	return v.has(isIdentity) || v.has(v.namesProfile)
}

// namesProfile reports whether a variable selects a profile, or a file that has some.
func (v variables) namesProfile(name string) bool {
	if name == awsConfigFile || name == awsCredentialsFile {
		return variables{name: v[name]}.hasContent()
	}
	return isProfile(name) && v[name] != ""
}

// needsRoot reports whether the caller's AWS configuration has a file that only root can read, and none
// that the service's user could make name a program.
func (s *Service) needsRoot() bool {
	profiles := slices.Collect(maps.Values(s.own.awsFiles(s.callers["HOME"])))
	if slices.ContainsFunc(profiles, s.user.controls) {
		return false
	}
	needed := []string{s.own["AWS_WEB_IDENTITY_TOKEN_FILE"]}
	if s.file["AWS_CA_BUNDLE"] == "" {
		needed = append(needed, s.own["AWS_CA_BUNDLE"])
	}
	if !s.own.has(isIdentity) {
		needed = append(needed, profiles...)
	}
	return slices.ContainsFunc(needed, s.IsRootsOwn)
}
