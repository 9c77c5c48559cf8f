package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testsign"
)

func TestHiddenClientsWarning(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{Size: 1}, func(t *testing.T, c *testcluster.Cluster) {
		want := func(when string, warns bool) {
			t.Helper()
			fixes := fmt.Sprint(mustIn(t, c, "kmsd", "GetStatus", obj{})["fixes"])
			if strings.Contains(fixes, doctor.WarnClientsHidden.ID) != warns || strings.Contains(fixes, "203.0.113.7") {
				t.Errorf("%s: the warnings are %s", when, fixes)
			}
		}
		want("at first", false)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.Endpoint(0)+"/v1/members", nil)
		check(t, err)
		check(t, testsign.Sign(r, "", root, "kmsd", testkit.Region, time.Now()))
		r.Header.Set("X-Forwarded-For", "203.0.113.7")
		r.Close = true
		response, err := c.HTTPClient().Do(r)
		check(t, err)
		check(t, response.Body.Close())
		want("after a call through a proxy", true)
	})
}
