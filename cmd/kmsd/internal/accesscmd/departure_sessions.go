package accesscmd

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// assumedRole finds the account and the role in a report's description of a session.
var assumedRole = regexp.MustCompile(`^arn:aws:sts::(\d+):assumed-role/([^/]+)/`)

// noteSurvivingSessions prints the command that ends the sessions of each role among a report's leftovers.
func (s *session) noteSurvivingSessions(leftovers []admin.Leftover) (found bool) {
	latest := time.Now()
	var roles []string
	for _, l := range leftovers {
		if l.Operation != "AssumeRole" {
			continue
		}
		roles = append(roles, assumedRole.FindString(l.What))
		if l.Time.After(latest) { // this machine's clock is behind
			latest = l.Time
		}
	}
	if len(roles) == 0 {
		return false
	}
	deny := denyAll("OlderSessions")
	cutoff := latest.Add(time.Second).UTC().Format(time.RFC3339) // a session of the same second would survive
	deny.Condition = conditions{"DateLessThan": {"aws:TokenIssueTime": {cutoff}}}
	policy := document{Version: policyVersion, Statement: []statement{deny}}
	for _, arn := range sortedSet(roles) {
		if parts := assumedRole.FindStringSubmatch(arn); parts != nil {
			s.note("To end everyone's current sessions of the role %s, an administrator of the account %s runs:", parts[2], parts[1])
			s.note("  %s", s.iamCommand("put-role-policy", "--role-name", parts[2], "--policy-name", "kmsd-revoke", "--policy-document", policy.String()))
		}
	}
	s.note("Then repeat the report, which lists these sessions until they expire. If it has a new one, run the commands that it prints.")
	return true
}

// iamCommand returns a command of the AWS CLI. It names the endpoint, because older versions would call Amazon.
func (s *session) iamCommand(args ...string) string {
	t := s.Target()
	words := slices.Concat([]string{"aws", "iam"}, args, []string{"--endpoint-url", t.Endpoints[0]})
	if t.CABundle != "" {
		words = append(words, "--ca-bundle", t.CABundle)
	}
	if t.Profile != cmp.Or(s.std.Getenv("AWS_PROFILE"), "default") {
		words = append(words, "--profile", t.Profile)
	}
	for i, word := range words {
		words[i] = safetext.ShellWord(word)
	}
	return strings.Join(words, " ")
}
