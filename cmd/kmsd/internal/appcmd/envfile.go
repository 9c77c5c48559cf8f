package appcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

const maxEnvFile = 64 << 10

// settingVariables are those of an application that are not part of a credential.
var settingVariables = strings.Fields(`AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE AWS_ENDPOINT_URL AWS_ENDPOINT_URL_STS
AWS_REGION AWS_DEFAULT_REGION AWS_CA_BUNDLE KMSD_ENDPOINT ` + kmsclient.GitHubAudienceVariable)

// ownVariables are all that an application can get.
var ownVariables = append([]string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"}, settingVariables...)

var (
	// needsQuotes matches a value that systemd or Compose would change. Quotes are no remedy, because kubectl keeps them.
	needsQuotes = regexp.MustCompile(`[\\$\pC\x{fffd}]|^['"\pZ]|\pZ$| #`)
	// secondAssignment matches the rest of a line such as "export A=1 B=2".
	secondAssignment = regexp.MustCompile(`[\s;]\w+=`)
)

// EnvFileFlag sends an application's variables to a file.
type EnvFileFlag struct {
	EnvFile *string `placeholder:"FILE" help:"Write the variables to this private file for systemd, Docker or kubectl, instead of printing them. An existing file must hold nothing else."`
}

// An envFile replaces the file of --env-file once it is written.
type envFile struct {
	path     string
	previous map[string]string
	next     *durable.File
}

// openEnvFile runs before the command changes anything, so that a bad path leaves no credential behind.
// It returns nil if path is nil.
func (s *session) openEnvFile(ctx context.Context, path *string, app string) (*envFile, error) {
	if path == nil {
		return nil, nil
	}
	if *path == "" || *path == "-" {
		return nil, cli.Usagef("--env-file needs a file name: to print the variables, leave it out")
	}
	connection, err := s.connectionVariables()
	if err != nil {
		return nil, err
	}
	if _, err := plainLines(connection); err != nil {
		return nil, err
	}
	f := &envFile{path: *path}
	f.previous, err = s.readReplaceable(ctx, *path)
	if err != nil {
		return nil, cli.Usagef("--env-file %s: %w\nNothing was changed. Name a file for only this application's credential", *path, err)
	}
	if err := f.checkKeyOwner(ctx, s, app); err != nil {
		return nil, err
	}
	f.next, err = durable.Create(*path)
	if err != nil {
		return nil, cli.Usagef("--env-file %s: %w\nNothing was changed. Name a file in a directory that you can write to", *path, err)
	}
	return f, nil
}

// readReplaceable returns a file's variables. It fails if the file has any that an application does not get.
func (s *session) readReplaceable(ctx context.Context, path string) (map[string]string, error) {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("it is a link, a directory or a special file")
	case int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid():
		return nil, errors.New("it belongs to another user, who could not read the new file")
	}
	text, err := s.std.ReadFile(ctx, path, maxEnvFile)
	if err != nil {
		return nil, err
	}
	variables := map[string]string{}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		isRepeated := variables[name] != ""
		if !slices.Contains(ownVariables, name) || isRepeated || secondAssignment.MatchString(value) {
			return nil, fmt.Errorf("line %d has other variables or text, which would be lost", i+1)
		}
		variables[name] = strings.Trim(value, `'"`)
	}
	return variables, nil
}

// checkKeyOwner fails if the file has an access key that IAM does not know as the application's. A deleted key
// cannot be told from one that works in another account, in another cluster or at AWS.
func (f *envFile) checkKeyOwner(ctx context.Context, s *session, app string) error {
	id := f.previous["AWS_ACCESS_KEY_ID"]
	if id == "" {
		return nil
	}
	var owner struct{ UserName string }
	err := s.Call(ctx, "iam:GetAccessKeyLastUsed", input{"AccessKeyId": id}, &owner)
	if err != nil && kmsclient.OutcomeOf(err) != kmsclient.Refused {
		return err
	}
	if !strings.EqualFold(owner.UserName, app) {
		return cli.Usagef("--env-file %s: it may have someone else's access key, which would be lost\n"+
			"Nothing was changed. Name another file, or delete this one if its key is no longer needed", f.path)
	}
	return nil
}

// warnOfChanges names the replaced settings, which may have been edited for a container or a load balancer.
func (f *envFile) warnOfChanges(s *session, variables map[string]string) {
	for _, name := range settingVariables {
		if old := f.previous[name]; old != "" && old != variables[name] {
			s.note("Warning: the file no longer has %s=%s. If the application needs that, edit the file.", name, safetext.Redact(old))
		}
	}
}

func (f *envFile) write(variables map[string]string) error {
	text, err := plainLines(variables)
	if err != nil {
		return err
	}
	if _, err := f.next.Write(text); err != nil {
		return err
	}
	return f.next.Commit()
}

// close discards a file that was not written. f may be nil.
func (f *envFile) close() {
	if f != nil {
		f.next.Abort()
	}
}

// plainLines returns NAME=VALUE lines, the only form that systemd, Docker and kubectl read alike.
func plainLines(variables map[string]string) ([]byte, error) {
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		if needsQuotes.MatchString(variables[name]) {
			return nil, cli.Usagef("--env-file cannot hold %s, whose value would need quotes: choose one without special characters, such as \\ and $", name)
		}
		text = fmt.Appendf(text, "%s=%s\n", name, variables[name])
	}
	return text, nil
}
