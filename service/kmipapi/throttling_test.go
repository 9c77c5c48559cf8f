package kmipapi_test

import (
	"testing"
	"time"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/fsm"
)

// throttled returns a client and an object, after which one quota has a rate in thousandths per second.
func throttled(t *testing.T, quota string, milli uint32) (c *client, id string) {
	k := start(t)
	k.handler.SleepWith(k.Advance)
	c = k.client("db")
	id = c.create(active)
	k.Apply(t, fsm.SetConfig{Throttle: fsm.NewThrottle([]fsm.Rate{{Quota: quota, Milli: milli}})})
	return c, id
}

func TestRateLimitsSlowClientsDown(t *testing.T) {
	t.Parallel()
	for _, quota := range []string{"kmip.Get", "kmip.Create", "kmip.Locate", "symmetric"} {
		c, id := throttled(t, quota, 1000)
		began := c.Now()
		for i := range 4 {
			c.get(get(id))
			c.create()
			c.same(quota+": objects", len(c.locate()), i+2)
		}
		if took := c.Now().Sub(began); took < 3*time.Second {
			t.Errorf("%s: four rounds at one call per second took %v", quota, took)
		}
	}
}

func TestThrottledRequestsWaitForFourSeconds(t *testing.T) {
	t.Parallel()
	c, id := throttled(t, "kmip.Get", 10)
	request := c.message(get(id), get(id), get(id))
	request.Header.BatchErrorContinuationOption = kmip.BatchErrorContinuationOptionContinue
	began := c.Now()
	var reasons []kmip.ResultReason
	for _, result := range c.send(request) {
		reasons = append(reasons, result.ResultReason)
	}
	c.same("results", reasons, []kmip.ResultReason{success, kmip.ResultReasonGeneralFailure, kmip.ResultReasonGeneralFailure})
	c.same("the error", c.lastRecord("Get")["errorCode"], "ThrottlingException")
	c.same("the wait", c.Now().Sub(began).Round(time.Second), 4*time.Second)
}

func TestGetDoesNotWaitToClearFresh(t *testing.T) {
	t.Parallel()
	c, id := throttled(t, "kmip.ModifyAttribute", 10)
	c.want(success, add(id, name("uses up the quota")))
	began := c.Now()
	c.get(get(id))
	c.same("the wait", c.Now().Sub(began), time.Duration(0))
}
