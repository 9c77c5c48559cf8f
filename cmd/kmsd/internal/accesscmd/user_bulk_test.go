package accesscmd

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestUsersAreReadInBulkOnlyIfThatIsCertain(t *testing.T) {
	t.Parallel()
	const (
		check   = "/v1/access/check"
		details = "GetAccountAuthorizationDetails"
		users   = "<UserDetailList><member><UserName>bob</UserName><GroupList><member>g</member></GroupList></member></UserDetailList>"
		groups  = "<GroupDetailList><member><GroupName>g</GroupName><Arn>arn</Arn></member></GroupDetailList>"
	)
	decided := func(decision string) string { return `{"results":[{"resource":"*","decision":"` + decision + `"}]}` }
	for name, c := range map[string]struct {
		replies replies
		want    bool
	}{
		"allowed":            {replies{check: decided(admin.DecisionAllowed), details: groups + users}, true},
		"denied":             {replies{check: decided(admin.DecisionDenied)}, false},
		"undecided":          {replies{check: decided(admin.DecisionMaybe)}, false},
		"older node":         {replies{check: "UnknownOperationException"}, false},
		"denied meanwhile":   {replies{check: decided(admin.DecisionAllowed), details: "AccessDenied"}, false},
		"group made between": {replies{check: decided(admin.DecisionAllowed), details: users}, false},
	} {
		found, ok := newScriptedSession(t, c.replies).readAllUsers(t.Context())
		if ok != c.want || (ok && !slices.Equal(found[0].held(), []string{"arn"})) {
			t.Errorf("%s: got %v, %t", name, found, ok)
		}
	}
}
