package commandtest

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestRestoredKeyHasNoOwner(t *testing.T) {
	sweep.Long(t)
	for _, flags := range []string{"--key ARN", "--key ARN --json", "--missing --yes", "--missing --yes --json"} {
		t.Run(flags, func(t *testing.T) {
			runForkNode(t, func(t *testing.T, n *forkNode) {
				n.env["AWS_CA_BUNDLE"] = n.created.CAFile
				client := func(line string) string {
					got := n.run(strings.Fields(line + " --endpoint https://" + n.api + " --region " + testRegion)...)
					if got.code != cli.ExitOK {
						t.Fatalf("%s: got %+v", line, got)
					}
					return got.out
				}
				client("team create pay --own pay/")
				revert := n.image()
				key := n.newKey()
				for _, name := range []string{"kmsd:prefix", "KMSD:Prefix", "kmsd:prefİx", "cost"} {
					n.call("kms TagResource", `{"KeyId":%q,"Tags":[{"TagKey":%q,"TagValue":"pay/"}]}`, key, name)
				}
				file := n.backup("newer")
				revert()
				teamCanEnable := func() bool {
					return strings.Contains(client("explain --who EnableKey "+key), "team-pay")
				}

				handOver := "key update " + key + " --tag kmsd:prefix=pay/"
				restore := append(n.withKeys("restore", file), strings.Fields(strings.Replace(flags, "ARN", key, 1))...)
				out := n.expect(cli.ExitOK, restore, "kmsd "+handOver)
				if strings.Count(out, "--tag ") > 1 {
					t.Errorf("more than one command hands the key over: %s", out)
				}
				if strings.HasSuffix(flags, "--json") && !json.Valid([]byte(out)) {
					t.Errorf("the output is not JSON: %s", out)
				}
				tags := client("key show " + key)
				if !strings.Contains(tags, "cost") {
					t.Errorf("the key has lost its other tags:\n%s", tags)
				}
				if teamCanEnable() || strings.Contains(strings.ToLower(tags), "kmsd:prefix") {
					t.Errorf("the team owns the restored key:\n%s", tags)
				}
				client(handOver)
				if !teamCanEnable() {
					t.Error("the printed command does not hand the key over")
				}
			})
		})
	}
}
