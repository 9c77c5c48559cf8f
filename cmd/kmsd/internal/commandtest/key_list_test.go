package commandtest

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
		time.Sleep(2 * time.Minute)
		list(row("billing")+row("orders"), "", "--sort", "alias", "--rotation=false", "--unused-since", "1m")
		list("", "", "--unused-since", "3m")
		list(row("orders"), "There may be more keys: raise --limit.\n", "--sort", "alias", "--descending", "--limit", "1")
		list(row("orders"), "", "ORD", "--state", "Enabled,Disabled")
		list(row("billing"), "", "--tag", "team=billing")
		list("", "", "--multi-region")
		n.want(cli.ExitOK, head, "", "key", "list", "--region", "ap-south-1")
		n.want(cli.ExitRefused, "", "kmsd: --state must .*Enabled.*\n.*\n", "key", "list", "--state", "on")
	})
}

// withOlderInventory makes the node refuse the filters that f8cddcc2 lacks, as that release does.
func (s *appSite) withOlderInventory() {
	newer := regexp.MustCompile(`"(keys|ownedBy|notOwnedBy|aliasPrefix|unfinishedFor)"`)
	s.env["AWS_ENDPOINT_URL"] = s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if r.URL.Path != "/v1/key-inventory" || !newer.Match(body) {
			node.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		io.WriteString(w, `{"__type":"SerializationException","message":"Payload contains an unknown member"}`)
	})
}

func TestKeysAreFoundByTheirPrefix(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, name := range []string{"pay/cards", "pay/tenants/c1", "payroll/x"} {
			s.line(0, "", "key create "+name)
		}
		s.newKey("pay/untagged", appInput{})
		for _, name := range []string{"current", "older"} {
			s.wantAbsent(s.line(0, "", "key list --prefix pay/", "alias/pay/cards", "alias/pay/tenants/c1"), "payroll", "untagged")
			s.line(0, "", "team create "+name+" --own pay/ --dry-run", `these keys:\n  pay/cards\n  pay/tenants/c1\nThese keys.*\n.*pay/untagged`)
			s.line(0, "", "app create "+name+" --key pay/", "leaves out 1 key with a name below it, such as pay/untagged")
			var left struct{ KeyMetadata struct{ Arn string } }
			s.do("kms:CreateKey", appInput{"Description": "kmsd key for alias/" + name}, &left)
			s.line(0, "", "key create "+name, left.KeyMetadata.Arn)
			s.withOlderInventory()
		}
		for prefix := range strings.FieldsSeq("pay alias/pay/ pay/*") {
			s.line(2, "", "key list --prefix "+prefix, "--prefix: write")
		}
		s.line(2, "", "key list --prefix=", "--prefix")
	})
}
