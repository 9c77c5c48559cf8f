package commandtest

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// The applications' rights depend on the stored values, so the reports also ask about each secret.
func TestKeyReportsMakeFewRoundTrips(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // until the delayed writes have ended
		const identities = 300
		a := newLargeAccount(t, newServedNode(t).machine, 1, 18, identities)
		for _, line := range []string{"config set throttle=off", "key create next", "key alias shop shop-old", "app create reader --read-secrets other/"} {
			a.prepare(line)
		}
		var reader struct {
			Policy string `xml:"AttachedPolicies>member>PolicyArn"`
		}
		if err := a.client.Call(t.Context(), "iam:ListAttachedUserPolicies", appInput{"UserName": "reader"}, &reader); err != nil {
			t.Fatal(err)
		}
		a.create(identities, "iam:AttachUserPolicy", func(i int) appInput {
			return appInput{"UserName": fmt.Sprint("app", i), "PolicyArn": reader.Policy}
		})
		a.prepare("config set throttle=aws")
		for _, c := range []dailyCommand{
			{name: "key show", args: "shop", roundTrips: 20},
			{name: "key delete", args: "shop", failure: "not confirmed", roundTrips: 20},
			{name: "key disable", args: "shop", failure: "not confirmed", roundTrips: 20},
			{name: "key alias", args: "next shop --move", failure: "not confirmed", roundTrips: 40},
		} {
			got := int(a.measure(t, c) / roundTrip)
			if got == 0 || got > c.roundTrips {
				t.Errorf("%s takes %d round trips, want 1 to %d", c.name, got, c.roundTrips)
			}
		}
	})
}
