package files_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testport"
)

func (c cluster) age(t *testing.T) {
	first, second := c.NewKey("alias/age-1"), c.NewKey("alias/age-2")
	recipient := func(args ...string) string {
		return strings.TrimSpace(string(succeed(t, c.Command("kmsd", append([]string{"age", "recipient"}, args...)...), nil)))
	}
	plugin := filepath.Join(filepath.Dir(c.Binary), "age-plugin-kmsd")
	identity := func(args ...string) string {
		return writeFile(t, succeed(t, c.Command(plugin, append([]string{"identity"}, args...)...), nil))
	}
	offline := writeFile(t, succeed(t, c.Command("age-keygen"), nil))
	classic := writeFile(t, succeed(t, c.Command("age-keygen", "-pq=false"), nil))
	succeed(t, c.Command("age", "-e", "-i", classic, "-r", recipient("--key", first, "--post-quantum=false")), hello)
	fail(t, c.Command("age", "-e", "-i", classic, "-r", recipient("--key", first)), hello, "incompatible")
	strict := c.Command("age", "-r", recipient("--key", first))
	strict.Env = c.Env("AGE_PQC_REQUIRED=YES")
	succeed(t, strict, hello)
	file := succeed(t, c.Command("age", "-e", "-i", offline,
		"-r", recipient("--key", "alias/age-1", "--context", "app=billing"), "-r", recipient("--key", second)), hello)

	for name, args := range map[string][]string{
		"no identity":    {"-j", "kmsd"},
		"second key":     {"-i", identity("--key", second)},
		"context":        {"-i", identity("--key", first, "--context", "app=billing")},
		"two identities": {"-i", identity("--account", "999999999999"), "-i", identity()},
	} {
		wantBytes(t, name, succeed(t, c.Command("age", append(args, "-d")...), file), hello)
	}
	fail(t, c.Command("age", "-d", "-i", identity("--account", "999999999999")), file, "not encrypted under an allowed key")
	fail(t, c.Command("age", "-d", "-i", identity("--context", "app=payroll")), file, "wrong encryption context")
	fail(t, c.Command("kmsd", "decrypt"), file, "use age -d")

	failover := c.Command("age", "-d", "-j", "kmsd")
	failover.Env = c.Env("KMSD_ENDPOINT=https://" + testport.Addr(t) + "," + c.Nodes[0].Endpoint)
	wantBytes(t, "dead endpoint", succeed(t, failover, file), hello)

	c.SetEnabled(first, false)
	wantBytes(t, "first key disabled", succeed(t, c.Command("age", "-d", "-j", "kmsd"), file), hello)
	fail(t, c.Command("age", "-r", recipient("--key", first)), hello, first+" is disabled")
	c.SetEnabled(second, false)
	fail(t, c.Command("age", "-d", "-j", "kmsd"), file, first+" is disabled", second+" is disabled")
	wantBytes(t, "offline", succeed(t, c.Command("age", "-d", "-i", offline), file), hello)
}
