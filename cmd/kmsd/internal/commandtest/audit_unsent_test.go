package commandtest

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
)

func TestPrintedFixAcceptsLossOfUnsentRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		serveOneCall := func(flags ...string) {
			n.serve(flags...)
			_, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
			mustWork(t, err)
			time.Sleep(startCheckTime)
		}
		serveOneCall("--audit-stdout")
		n.stop()
		serveOneCall()
		n.stop()
		mustWork(t, os.RemoveAll(filepath.Join(n.data, "audit")))
		serveOneCall("--audit-stdout")
		findings := n.examine().lines
		fix := regexp.MustCompile(`before the target .*sudo rm '(.*)'`).FindStringSubmatch(findings)
		if fix == nil {
			t.Fatalf("no warning:\n%s", findings)
		}
		mustWork(t, os.Remove(fix[1]))
		n.wantNoWarning("audit records")
	})
}
