package operations_test

import (
	"regexp"
	"testing"

	"github.com/kmsd/kmsd/server/operations"
	_ "github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestEveryAdminOperationHasItsOwnRoute(t *testing.T) {
	t.Parallel()
	wellFormed := regexp.MustCompile(`^(GET|PUT|POST|DELETE) /[^{} ]+(\{\w+}[^{} ]*)?$`)
	variable := regexp.MustCompile(`\{\w+}`)
	owners := map[string]string{}
	for _, op := range operations.Config(operations.Backends{}).Operations {
		pattern := variable.ReplaceAllString(op.Route, "{}")
		switch isAdmin := op.Service == admin.ServiceName; {
		case !isAdmin && op.Route != "":
			t.Errorf("%s has a route, but is not in the admin API", op.Name)
		case isAdmin && !wellFormed.MatchString(op.Route):
			t.Errorf(`%s needs a Route such as "DELETE /v1/tokens/{tokenId}", but has %q`, op.Name, op.Route)
		case isAdmin && owners[pattern] != "":
			t.Errorf("%s has the route of %s", op.Name, owners[pattern])
		}
		owners[pattern] = op.Name
	}
}
