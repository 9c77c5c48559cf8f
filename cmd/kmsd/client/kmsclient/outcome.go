package kmsclient

import (
	"errors"
	"strings"

	"github.com/aws/smithy-go"
)

// Outcome says what a failed call has done.
type Outcome int

// The outcomes.
const (
	Failed  Outcome = iota
	NotSent         // the Region or the credentials are missing
	Refused         // nothing has changed
	Unknown         // a write may have taken effect
)

type outcomeError struct {
	err     error
	outcome Outcome
}

func (e *outcomeError) Unwrap() error { return e.err }

func (e *outcomeError) Error() string {
	if e.outcome == Unknown {
		return "it is not known whether the command took effect: " + e.err.Error()
	}
	return e.err.Error()
}

// OutcomeOf classifies the error of a client with Options.NoAWS. All other errors are Failed, because
// the commands that also work with AWS have one exit code for them.
func OutcomeOf(err error) Outcome {
	if e, ok := errors.AsType[*outcomeError](err); ok {
		return e.outcome
	}
	return Failed
}

func (c *Client) withOutcome(err error, uncertain bool) error {
	_, decided := errors.AsType[*outcomeError](err)
	switch {
	case decided, !c.sources.NoAWS:
	case uncertain:
		return &outcomeError{err, Unknown}
	case Code(err) != "":
		return &outcomeError{err, Refused}
	case CauseOf(err) == Misconfigured:
		return &outcomeError{err, NotSent}
	}
	return err
}

// Code returns the error code with which the service has refused a call, or "".
func Code(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok && CauseOf(err) != Unavailable {
		return api.ErrorCode()
	}
	return ""
}

// explainCall explains the refusal of a Call or a Query.
func (r request) explainCall(code, message string) (Cause, string) {
	switch code {
	case "AccessDeniedException", "AccessDenied":
		return AccessDenied, strings.TrimSpace("no permission: " + message + "\n" + r.parseDenial(message).advice())
	case "DisabledException", "KMSInvalidStateException", "NotFoundException":
		if r.service == "kms" && r.key != "" {
			return r.explainRefusal(code, message)
		}
	}
	switch {
	case secretDeleted.matches(code, message):
		message += "\nkmsd secret undelete brings it back."
	case unqualifiedName.matches(code, message):
		message += "\nA name with a / must also begin with one."
	case tooManyKeys.matches(code, message):
		message += "\nKeys that are pending deletion count too. An operator can raise the setting quota.keys-per-region with kmsd config set."
	case tooManyVersions.matches(code, message):
		message += "\nVersions beyond the newest 100 are deleted once they are a day old: kmsd secret history shows their dates. " +
			"Until then, store the value under another name, or return to an earlier one with kmsd secret rollback."
	}
	if cause, text := r.explainRefusal(code, message); cause == Misconfigured {
		return cause, text
	}
	return Other, strings.TrimSuffix(quoted(code)+": "+message, ": ")
}
