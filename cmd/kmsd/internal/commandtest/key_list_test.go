package commandtest

import (
	"testing"
	"testing/synctest"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestKeyList(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		for _, name := range []string{"orders", "billing"} {
			key, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{
				Description: new(name + "\x1b[2K"), Tags: []types.Tag{{TagKey: new("team"), TagValue: &name}},
			})
			if err == nil {
				_, err = n.kms().CreateAlias(t.Context(), &awskms.CreateAliasInput{AliasName: new("alias/" + name), TargetKeyId: key.KeyMetadata.KeyId})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		const head = `KEY ID +ALIASES +STATE +SPEC +USAGE +LAST USED +NEXT ROTATION +DELETION +TAGS +DESCRIPTION\n`
		row := func(name string) string {
			return `\S{36} +alias/` + name + ` +Enabled +SYMMETRIC_DEFAULT +ENCRYPT_DECRYPT +never +- +- +team=` + name + ` +` + name + `\\x1b\[2K\n`
		}
		list := func(out, notes string, args ...string) {
			t.Helper()
			n.want(cli.ExitOK, head+out, notes, append([]string{"key", "list", "--region", testRegion}, args...)...)
		}
		list(row("billing")+row("orders"), "", "--sort", "alias", "--rotation=false", "--unused-since", "90d")
		list(row("orders"), "There may be more keys: raise --limit.\n", "--sort", "alias", "--descending", "--limit", "1")
		list(row("orders"), "", "ORD", "--state", "Enabled,Disabled")
		list(row("billing"), "", "--tag", "team=billing")
		list("", "", "--multi-region")
		n.want(cli.ExitOK, head, "", "key", "list", "--region", "ap-south-1")
		n.want(cli.ExitRefused, "", "kmsd: --state must .*Enabled.*\n.*\n", "key", "list", "--state", "on")
	})
}
