package kmsclient

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// profileAdvice names the setting behind those errors of the SDK that have no type and do not name it.
var profileAdvice = []struct{ sign, advice string }{
	{"failed to find SSO session section", "The profile's sso_session must name a section [sso-session NAME] of the AWS config file."},
	{"partial credentials found", "A profile needs both aws_access_key_id and aws_secret_access_key, in the same file."},
	{"only one credential type", "Keep one of source_profile, credential_source, credential_process and web_identity_token_file."},
}

// explainProfile names the setting for which the SDK has refused to load a profile. It returns other errors unchanged.
func explainProfile(ctx context.Context, o Options, err error) error {
	files := FindProfileFiles(o.Getenv)
	if role, ok := errors.AsType[config.SharedConfigAssumeRoleError](err); ok {
		problem, why := "does not exist", files.whyAbsent
		if role.Err == nil {
			problem, why = "has no credentials", files.whyIgnored
		}
		return withLine(fmt.Errorf("source_profile names the profile %s, which %s", safetext.ShellWord(role.Profile), problem), why(role.Profile))
	}
	if absent, ok := errors.AsType[config.SharedConfigProfileNotExistError](err); ok {
		if o.profilesHidden() {
			return withLine(err, hiddenAdvice)
		}
		return withLine(err, files.whyAbsent(absent.Profile))
	}
	for _, known := range profileAdvice {
		if strings.Contains(err.Error(), known.sign) {
			return withLine(err, known.advice)
		}
	}
	return explainCABundle(ctx, o, err)
}

// explainCABundle names the setting of a CA bundle that the SDK has refused. It returns other errors unchanged.
func explainCABundle(ctx context.Context, o Options, err error) error {
	setting, path := "AWS_CA_BUNDLE", o.Getenv("AWS_CA_BUNDLE")
	if path == "" {
		name := selectedProfile(o.Profile, o.Getenv)
		setting = "ca_bundle in the profile " + safetext.ShellWord(name)
		path = FindProfileFiles(o.Getenv).peek(ctx, name).CustomCABundle
	}
	failure, failed := errors.AsType[*fs.PathError](err)
	unreadable := failed && failure.Path == path
	switch {
	case unreadable && shownPath(path) != path:
		return fmt.Errorf("%s must be a path, and not a file's contents", setting)
	case unreadable && strings.HasPrefix(path, "~"):
		return fmt.Errorf("%s begins with ~, which AWS's SDK for Go does not expand: write the full path", setting)
	case unreadable:
		return fmt.Errorf("%s names a file that cannot be read: %w", setting, failure)
	case path != "" && strings.Contains(err.Error(), "custom CA bundle PEM file"): // the SDK has no type for this
		return fmt.Errorf("%s names a file without a readable certificate: %s\n"+
			"AWS's SDK for Go needs PEM, in UTF-8 without a byte-order mark or indentation", setting, path)
	}
	return err
}

// withLine adds a line to an error, unless the line is empty.
func withLine(err error, line string) error {
	if line == "" {
		return err
	}
	return fmt.Errorf("%w\n%s", err, line)
}
