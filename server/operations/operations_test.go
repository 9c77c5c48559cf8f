package operations_test

import (
	"regexp"
	"testing"

	"github.com/kmsd/kmsd/server/operations"
	_ "github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestEveryAdminOperationIsDeclaredAndServed(t *testing.T) {
	t.Parallel()
	served := map[*admin.Declaration]int{admin.Unseal.Declaration: 1} // by a sealed node
	for _, op := range operations.Config(operations.Backends{}).Operations {
		if op.Service == admin.ServiceName && op.Declared == nil {
			t.Errorf("%s has no declaration: end its descriptor with Serve", op.Name)
		}
		served[op.Declared]++
	}
	for _, d := range admin.Operations {
		if served[d] != 1 {
			t.Errorf("%s has %d descriptors", d.Name, served[d])
		}
	}
}

func TestEveryAdminOperationHasItsOwnRoute(t *testing.T) {
	t.Parallel()
	wellFormed := regexp.MustCompile(`^(GET|PUT|POST|DELETE) /v1/[^{} ]+(\{\w+}[^{} ]*)?$`)
	variable := regexp.MustCompile(`\{\w+}`)
	owners := map[string]string{}
	for _, d := range admin.Operations {
		route := d.Method + " " + d.Path
		pattern := variable.ReplaceAllString(route, "{}")
		switch {
		case !wellFormed.MatchString(route):
			t.Errorf(`%s needs a route such as "DELETE /v1/tokens/{tokenId}", but has %q`, d.Name, route)
		case owners[pattern] != "":
			t.Errorf("%s has the route of %s", d.Name, owners[pattern])
		}
		owners[pattern] = d.Name
	}
}
