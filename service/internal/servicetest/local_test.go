package servicetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/internal/testhook"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A local operator who waited for admission needs no new View, so an unhealthy node still reports
// its status. A signed call does need one.
func TestLocalOperatorWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		leave := testhook.Of(s.Service).Hold("operator")
		var local, signed testkit.Answer
		done := make(chan bool, 2)
		go func() { local = s.Local(t, 1000, "GetStatus", ``); done <- true }()
		go func() { signed = s.Admin(t, testkit.Root, "GetStatus", ``); done <- true }()
		synctest.Wait()
		s.Down = awstypes.ErrUnavailable
		time.AfterFunc(200*time.Millisecond, leave)
		<-done
		<-done
		wantCode(t, local, "")
		wantAnswer(t, signed, "ServiceUnavailableException", nothingDone)
	})
}
