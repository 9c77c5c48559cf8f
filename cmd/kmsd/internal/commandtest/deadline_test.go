package commandtest

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/canary"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestIntendedDeletionPassesDoctor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		key, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
		mustWork(t, err)
		arn := *key.KeyMetadata.Arn
		_, err = n.kms().Encrypt(t.Context(), &awskms.EncryptInput{KeyId: &arn, Plaintext: []byte("x")})
		mustWork(t, err)
		_, err = n.kms().ScheduleKeyDeletion(t.Context(), &awskms.ScheduleKeyDeletionInput{KeyId: &arn})
		mustWork(t, err)
		time.Sleep(time.Minute + time.Second)
		n.want(cli.ExitOK, `(?s).*\nNotice +a used key is pending deletion: `+arn+`.*kmsd key undelete.*`, "", "status")
		n.examine().want("ok deadlines .*" + arn).wantNone("(warning|failed|skipped) .*deletion")
	})
}

func TestPrintedFixesCancelDeletions(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		n.env["AWS_CA_BUNDLE"] = n.created.CAFile
		run := func(code int, line string) string {
			t.Helper()
			time.Sleep(time.Second) // the request quotas
			got := n.runWithInput("x", strings.Fields(strings.ReplaceAll(line, " URL", " https://"+n.api))...)
			if got.code != code {
				t.Fatalf("%s: got %+v, want exit code %d", line, got, code)
			}
			return got.out
		}
		const remote, name = " --region eu-west-1 --endpoint URL", "confidential-project"
		run(cli.ExitOK, "key create shop"+remote)
		run(cli.ExitOK, "secret put "+name+" --key shop"+remote)
		warning := regexp.MustCompile(`warning +deadlines .* (arn:\S+),.*\n +fix: (.*)`)
		for _, deletion := range []string{"key delete shop", "secret delete " + name} {
			run(cli.ExitOK, deletion+" --yes"+remote)
			run(cli.ExitRefused, "secret get "+name+remote)
			report := n.runWithInput("", "doctor", "--endpoint", "https://"+n.api).out
			match := warning.FindStringSubmatch(report)
			if match == nil {
				t.Fatalf("%s: no warning:\n%s", deletion, report)
			}
			arn, fix := match[1], match[2]
			n.examine().want("warning deadlines .*" + arn)
			n.wantCleanBundle([]canary.Canary{{Name: "the ARN", Secret: []byte(arn)}, {Name: "the name", Secret: []byte(name)}})
			for command := range strings.SplitSeq(fix, " && ") {
				run(cli.ExitOK, strings.NewReplacer("kmsd ", "", "KEY-ARN", arn, "SECRET-ARN", arn).Replace(command))
			}
			run(cli.ExitOK, "secret get "+name+remote)
			n.examine().want("ok deadlines .*nothing in use")
		}
	})
}
