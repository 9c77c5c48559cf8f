package kmsclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// settingError says that a setting of a profile has failed to give credentials.
func settingError(profile *config.SharedConfig, setting, problem string) error {
	return fmt.Errorf("%s in the profile %s %s", setting, safetext.ShellWord(profile.Profile), problem)
}

// credentialProfile returns the profile whose settings give the credentials, before any role is assumed. It is
// empty if they come from elsewhere.
func (s *sources) credentialProfile() *config.SharedConfig {
	profile := lastSource(&s.profile)
	if s.credentialsFrom() != "profile "+s.profileName() || profile.Credentials.HasKeys() {
		return &config.SharedConfig{}
	}
	return profile
}

// checkCredentialSource refuses credential_source = Environment without an access key in the environment. The
// SDK would report that as a failed call to STS.
func (s *sources) checkCredentialSource() error {
	const setting = "credential_source = Environment"
	profile := s.credentialProfile()
	switch {
	case profile.CredentialSource != "Environment" || s.variables.Credentials.HasKeys():
		return nil
	case s.IsSource:
		return settingError(profile, setting, "cannot work for a source: put the access key into another profile, and name that with source_profile")
	}
	err := settingError(profile, setting, "needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	if s.stsAtEndpoints {
		return &outcomeError{err, Failed} // scripts expect the exit code of a failed call to the endpoints
	}
	return err
}

// nameFailedSetting replaces an error of the SDK's providers that one setting has caused. It returns others unchanged.
func (s *sources) nameFailedSetting(err error) error {
	if err == nil {
		return nil
	}
	profile := s.credentialProfile()
	process, processFailed := errors.AsType[*processcreds.ProviderError](err)
	// With a role, the wait may also have been for STS or for an MFA code.
	waitsForProcess := profile.CredentialProcess != "" && s.profile.RoleARN == "" && !usesIdentityCenter(profile)
	tokenUnread := strings.Contains(err.Error(), "unable to read file at") // the SDK has no type for this
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case processFailed && s.usesSignOn():
		return errNoSession
	case processFailed:
		return settingError(profile, "credential_process", processProblem(process))
	case waitsForProcess && errors.Is(err, context.DeadlineExceeded):
		late := settingError(profile, "credential_process", processTimedOut)
		return &Error{Cause: Unavailable, message: "no AWS credentials: " + late.Error(), err: err} // it may still finish
	case tokenUnread && s.credentialsFrom() == tokenFileVariable:
		return errors.New(tokenFileVariable + " " + unreadableFile + shownPath(s.variables.WebIdentityTokenFilePath))
	case tokenUnread && profile.WebIdentityTokenFile != "":
		return unreadableToken(profile, err)
	case s.profile.RoleARN != "" && metadataFailed(err):
		return noInstanceRole(lastSource(&s.profile), err)
	case s.IsSource && isRoleDenied(err) && s.signInAdvice() == "":
		advice := sourceAdvice(s.profileName(), "the role's trust policy, and role_arn and any external_id")
		return &Error{Cause: Misconfigured, message: "no AWS credentials: " + reason(err) + "\n" + advice, err: err}
	}
	return err
}

const unreadableFile = "names a file that does not exist or cannot be read: "

// unreadableToken replaces the SDK's error about a token file. If that has made a call to the endpoints fail, the
// result is still Unavailable: callers wait for the file, and scripts expect that exit code.
func unreadableToken(profile *config.SharedConfig, err error) error {
	why := settingError(profile, "web_identity_token_file", unreadableFile+shownPath(profile.WebIdentityTokenFile))
	if _, unavailable := errors.AsType[*transport.UnavailableError](err); unavailable {
		return &Error{Cause: Unavailable, message: "no AWS credentials: " + quoted(why.Error())}
	}
	return why
}

// metadataFailed reports whether a call has failed because EC2's metadata service gave no credentials to sign it with.
func metadataFailed(err error) bool {
	call, called := errors.AsType[*smithy.OperationError](err)
	return called && (call.Service() == imds.ServiceID || metadataFailed(call.Err))
}

// noInstanceRole says why the metadata service was asked. The SDK would report its failure as one of STS.
func noInstanceRole(profile *config.SharedConfig, err error) *Error {
	why := settingError(profile, "role_arn", "has no source_profile, and no EC2 role was found")
	if profile.CredentialSource != "" {
		why = settingError(profile, "credential_source", "needs an EC2 role, and none was found")
	}
	cause := Misconfigured
	if _, network := errors.AsType[*net.OpError](err); network || errors.Is(err, context.DeadlineExceeded) {
		cause = Unavailable
	}
	return &Error{Cause: cause, message: "no AWS credentials: " + why.Error(), err: err}
}

// isRoleDenied reports whether STS has accepted the credentials, but not for the role.
func isRoleDenied(err error) bool {
	call, called := errors.AsType[*smithy.OperationError](err)
	return called && call.Operation() == "AssumeRole" && transport.Code(err) == "AccessDenied"
}

const processTimedOut = "did not finish in time, which is at most a minute: if it waits for a sign-in, run it yourself first"

// processProblem says how a credential_process has failed. It quotes neither the command nor the SDK's error, which
// may contain the program's output: both can hold secrets.
func processProblem(failure *processcreds.ProviderError) string {
	const notFound = 127 // the shell's exit code
	exit, exited := errors.AsType[*exec.ExitError](failure)
	start, notStarted := errors.AsType[*exec.Error](failure)
	switch {
	case strings.HasPrefix(failure.Err.Error(), "credential process timed out"): // the SDK has no type for this
		return processTimedOut
	case notStarted:
		return "could not be started: " + start.Error()
	case exited && exit.ExitCode() == notFound:
		return "names a program that was not found. If the setting begins and ends with a quote, " +
			"AWS's SDK for Go removes both: put the word env before the first"
	case exited:
		return "failed (" + exit.String() + "): run the program yourself to see why"
	}
	return "printed no valid credentials: its standard output must be only a JSON object with \"Version\": 1, AccessKeyId and " +
		"SecretAccessKey, and any Expiration in the format of RFC 3339"
}
