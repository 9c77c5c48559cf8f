package accesscmd

import (
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/invitation"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// output delivers the variables of an application or person.
type output struct {
	json     bool
	file     *envFile // if not nil, it gets the variables, and they are not printed
	warnings []string
	// invitation, if not nil, is completed with the access key, and printed instead of the variables.
	invitation *invitation.Invitation
}

// deliver adds the connection's variables to those of a credential, and prints or saves them in one write.
func (o output) deliver(a *identity, credential map[string]string) error {
	if o.invitation != nil {
		return o.printInvitation(a, credential)
	}
	connection, err := a.session.connectionVariables()
	if err != nil {
		return err
	}
	if a.kind == role {
		connection[stsEndpoint] = connection[endpointURL]
	}
	if a.kind == user && a.session.std.Getenv(sessionToken) != "" {
		credential[sessionToken] = "" // in the caller's shell, its token would be sent with the new key
	}
	if o.file == nil {
		maps.Copy(connection, credential)
		return o.print(a, connection)
	}
	if err := o.file.write(a.session, credential, connection); err != nil {
		return err
	}
	o.warnings = slices.Concat(o.warnings, o.file.warnings(credential, connection))
	return o.print(a, nil)
}

func (o output) print(a *identity, variables map[string]string) error {
	if variables[secretAccessKey] != "" {
		a.session.std.ProtectOutput()
	}
	if o.json {
		return a.session.std.JSON(struct {
			summary
			Variables map[string]string `json:"variables,omitempty"`
			Warnings  []string          `json:"warnings,omitempty"`
		}{a.summary(), variables, o.warnings})
	}
	_, err := io.WriteString(a.session.std.Out, exports(variables))
	return err
}

func (o output) printInvitation(a *identity, credential map[string]string) error {
	i := *o.invitation
	i.AccessKeyID = credential[accessKeyID]
	i.SecretAccessKey = credential[secretAccessKey]
	a.session.std.ProtectOutput()
	if o.json {
		return a.session.std.JSON(struct {
			summary
			Invitation string    `json:"invitation"`
			Expires    time.Time `json:"expires"`
		}{a.summary(), i.Word(), i.Expires})
	}
	_, err := io.WriteString(a.session.std.Out, i.Word()+"\n")
	return err
}

// connectionVariables name the endpoints, Region and CA that this command uses.
func (s *session) connectionVariables() (variables map[string]string, err error) {
	target := s.Target()
	variables = map[string]string{endpointURL: target.Endpoints[0], "AWS_REGION": s.Region(), "AWS_DEFAULT_REGION": s.Region()}
	if len(target.Endpoints) > 1 {
		variables["KMSD_ENDPOINT"] = strings.Join(target.Endpoints, ",")
	}
	if target.CABundle != "" {
		variables[caBundle], err = filepath.Abs(target.CABundle)
		variables[nodeCAs] = variables[caBundle] // the SDK for JavaScript ignores the other
	}
	return variables, err
}

func exports(variables map[string]string) string {
	var lines strings.Builder
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		lines.WriteString("export " + name + "=" + safetext.ShellWord(variables[name]) + "\n")
	}
	return lines.String()
}

// roleVariables returns the variables with which a workload assumes its role. They name the token files of the manual's
// examples; a GitHub job needs none.
func roleVariables(arn string, t *rights.Trust) map[string]string {
	if strings.HasPrefix(t.Subject, repositoryPrefix) {
		return map[string]string{"AWS_ROLE_ARN": arn, kmsclient.GitHubAudienceVariable: t.Audience}
	}
	file := "/tmp/kms-token"
	if strings.HasPrefix(t.Subject, serviceAccountPrefix) {
		file = "/var/run/secrets/kms/token"
	}
	return map[string]string{"AWS_ROLE_ARN": arn, "AWS_WEB_IDENTITY_TOKEN_FILE": file}
}

// printPolicies prints an application's policy and trust policy, for --dry-run. t may be nil.
func (s *session) printPolicies(r rights.Set, t *rights.Trust, asJSON bool) error {
	documents := map[string]rights.Document{"policy": r.Policy()}
	if t != nil {
		documents["trustPolicy"] = t.Policy(s.account)
	}
	if t != nil || asJSON {
		return s.std.JSON(documents)
	}
	return s.std.JSON(documents["policy"])
}
