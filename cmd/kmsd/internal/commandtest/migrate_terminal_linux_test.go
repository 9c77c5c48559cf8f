package commandtest

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestPlanOnATerminalEndsWithItsRefusals(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // until the clients see that their connections are closed
		s := newFaultSite(newSimulatedMachine(t))
		s.prepare(commandRow{before: writeSourceProfile})
		const put = "secret put --field a --generate --region eu-west-2 "
		s.do(put + "quiet")
		s.do("migrate aws --from-profile source --yes")
		s.do(put + "fresh")
		s.do(put + "conflict")
		s.do("secret put --field a --generate conflict")

		out := newScreen(t)
		line := "migrate aws --from-profile source --profile source --dry-run --region eu-test-1"
		run(t.Context(), strings.Fields(line), s.process(out, out))
		plan := string(out.Bytes())
		if !regexp.MustCompile(`(?s)fresh.*conflict.*1 unchanged`).MatchString(plan) || strings.Contains(plan, "quiet") {
			t.Errorf("want the refusal last, and only a count of what is unchanged:\n%s", plan)
		}
	})
}
