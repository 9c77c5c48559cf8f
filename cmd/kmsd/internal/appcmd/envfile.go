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
)

const maxEnvFile = 64 << 10

// ownVariables are all that an application can get.
var ownVariables = strings.Fields(`AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE
AWS_ENDPOINT_URL AWS_ENDPOINT_URL_STS AWS_REGION AWS_DEFAULT_REGION AWS_CA_BUNDLE KMSD_ENDPOINT ` + kmsclient.GitHubAudienceVariable)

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
	path string
	next *durable.File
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
	if err := s.checkReplaceable(ctx, *path, app); err != nil {
		return nil, cli.Usagef("--env-file %s: %w\nNothing was changed. Name a file for only this application's credential", *path, err)
	}
	next, err := durable.Create(*path)
	if err != nil {
		return nil, cli.Usagef("--env-file %s: %w\nNothing was changed. Name a file in a directory that you can write to", *path, err)
	}
	return &envFile{*path, next}, nil
}

// checkReplaceable fails if replacing a file would lose anything but the application's own variables.
func (s *session) checkReplaceable(ctx context.Context, path, app string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return errors.New("it is a link, a directory or a special file")
	case int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid():
		return errors.New("it belongs to another user, who could not read the new file")
	}
	text, err := s.std.ReadFile(ctx, path, maxEnvFile)
	if err != nil {
		return err
	}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		switch {
		case line == "":
		case !slices.Contains(ownVariables, name) || secondAssignment.MatchString(value):
			return fmt.Errorf("line %d has other variables or text, which would be lost", i+1)
		case name == "AWS_ACCESS_KEY_ID" && s.belongsToOther(ctx, strings.Trim(value, `'"`), app):
			return errors.New("it has someone else's access key, which would be lost")
		}
	}
	return nil
}

// belongsToOther reports whether IAM knows an access key as that of someone other than the application.
func (s *session) belongsToOther(ctx context.Context, id, app string) bool {
	var owner struct{ UserName string }
	err := s.Call(ctx, "iam:GetAccessKeyLastUsed", input{"AccessKeyId": id}, &owner)
	return err == nil && !strings.EqualFold(owner.UserName, app)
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
