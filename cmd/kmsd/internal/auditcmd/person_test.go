package auditcmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
)

func TestChosenNamesDoNotPassForAPerson(t *testing.T) {
	t.Parallel()
	const session = `"type":"AssumedRole","accountId":"1","arn":"assumed-role/dev/ada@example.com","sessionContext":{"sessionIssuer":{"arn":"role/dev"}}`
	for _, tt := range []struct {
		identity, want string
		warns          bool
	}{
		{session + `,"kmsdPerson":{"accountId":"1","subject":"id-1","email":"ada@example.com"}`, "<ada@example.com> as dev", false},
		{session + `,"kmsdPerson":{"accountId":"1","subject":"id-2"}`, "[id-2] as dev", true},
		{session + `,"kmsdPerson":{"accountId":"2","subject":"id-2"}`, "[id-2] of 2 as dev", true},
		{session + `,"kmsdPerson":{"accountId":"1","userId":"AIDA","arn":"user/bob"}`, "bob as dev/ada@example.com", true},
		{session, "dev/ada@example.com", true},
		{`"type":"IAMUser","userName":"ada@example.com"`, "ada@example.com", false},
		{`"type":"WebIdentityUser","userName":"root"`, "[root]", false},
	} {
		var e search.Event
		if err := e.Parse([]byte(`{"userIdentity":{` + tt.identity + `}}`)); err != nil {
			t.Fatal(err)
		}
		var warning strings.Builder
		(&auditFilter{Principal: "ada@example.com"}).sessionNameWarning(&warning)(&e)
		if got := callerName(&e.Caller, e.Caller.Name(true)); got != tt.want || (warning.Len() > 0) != tt.warns {
			t.Errorf("got %q and the warning %q, want %q", got, &warning, tt.want)
		}
	}
}
