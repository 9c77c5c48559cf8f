package commandtest

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestDevOnATerminal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, out := newSimulatedMachine(t), newScreen(t)
		ctx, stop := context.WithCancel(t.Context())
		stopNode := make(chan context.CancelFunc, 3)
		m.env["AWS_ENDPOINT_URL_KMS"] = "https://other.example"
		p := m.process(out, out)
		delete(m.env, "AWS_ENDPOINT_URL_KMS")
		p.NotifyContext = func(ctx context.Context, _ ...os.Signal) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			stopNode <- cancel
			return ctx, cancel
		}
		code := make(chan int)
		go func() { code <- run(ctx, []string{"dev", "--region", testRegion}, p) }()
		(<-stopNode)()
		time.Sleep(time.Minute)

		greeting := regexp.MustCompile(`^Three nodes are ready\. .*deletes its keys.*\n\n.*second terminal:\n\n` +
			`unset AWS_PROFILE AWS_SESSION_TOKEN AWS_ENDPOINT_URL_KMS\nexport \S+ AWS_ACCESS_KEY_ID=(\S+) AWS_SECRET_ACCESS_KEY=(\S+) .*\n\n.*kmsd key create`).FindStringSubmatch(string(out.Bytes()))
		if greeting == nil {
			t.Fatalf("got:\n%s", out.Bytes())
		}
		m.useKey(greeting[1], greeting[2])
		const target = " --endpoint http://127.0.0.1:9401"
		m.onScreen("members"+target, `^2 of 3 voters .*\n\nNAME +ROLE +HEALTHY .*\nnode-?0 +\S+ +no .*\n.*\n.*\n$`)
		m.onScreen("status"+target, `\nLeader +node-?[12]\n`)
		if advice := m.run(strings.Fields("doctor" + target)...); strings.Contains(advice.out, "stop it") || !strings.Contains(advice.out, "--data") {
			t.Errorf("got %+v", advice)
		}
		m.run(strings.Fields("key create shop" + target)...)
		m.run(strings.Fields("key show shop" + target)...)
		m.onScreen("audit search --key shop"+target, `^(TIME \(\S+\)|\S+) +WHO +OPERATION +ANSWER +ON\n(.* (Create|Update)\w+ +ok .*\n)+$`)
		stop()
		if got := <-code; got != cli.ExitOK || strings.Contains(string(out.Bytes()), "level=") {
			t.Errorf("exit code %d:\n%s", got, out.Bytes())
		}
	})
}
