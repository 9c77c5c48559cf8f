package accesscmd

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

// An application can have a grant on each of an account's keys. Comparing the rows with each other would take minutes.
func TestReferencesOfManyKeys(t *testing.T) {
	const keys = 100_000
	var report admin.GetDepartureReportResponse
	for i := range keys + 1 { // the first is repeated
		arn := fmt.Sprintf("arn:aws:kms:eu-west-1:%s:key/%d", testAccount, i%keys)
		report.Dependents = append(report.Dependents, admin.PersonDependent{ARN: arn, Effect: admin.NamedInGrant})
	}
	reply, err := json.Marshal(&report)
	if err != nil {
		t.Fatal(err)
	}
	s := newScriptedSession(t, replies{"/v1/people/report": string(reply)})
	var d comparison
	if err := d.addReferences(t.Context(), &identity{session: s.session}); err != nil || len(d.differences) != keys {
		t.Errorf("got %d rows and the error %v, want %d rows", len(d.differences), err, keys)
	}
}
