package search

import (
	"bytes"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// These are the values of the attribute Outcome.
const (
	OutcomeSucceeded = "succeeded"
	// OutcomeProbe is an error that answers a question: the resource does not exist, or a dry run would have succeeded.
	OutcomeProbe = "probe"
	// OutcomeFailed is any other error, or an event that reports a failure.
	OutcomeFailed = "failed"
)

// failureEvents report a failure, although their records have no error code.
// The console has the same list in src/audit/record.ts.
var failureEvents = []string{"RotationFailed", "RotationAbandoned", "TestRotationFailed"}

// Outcome returns OutcomeSucceeded, OutcomeProbe or OutcomeFailed.
func (e *Event) Outcome() string {
	switch {
	case isNotFound(e.ErrorCode), string(e.ErrorCode) == awstypes.CodeDryRun:
		return OutcomeProbe
	case e.ErrorCode != nil, slices.Contains(failureEvents, string(e.Name)):
		return OutcomeFailed
	}
	return OutcomeSucceeded
}

func isNotFound(code []byte) bool {
	code = bytes.TrimSuffix(code, []byte("Exception"))
	return bytes.HasSuffix(code, []byte("NotFound")) || string(code) == "NoSuchEntity" || string(code) == "InvalidResourceId"
}
