package testhost_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

// printEnvironment prints what a test sees, one fact per line.
func printEnvironment() {
	fmt.Println(strings.Join(os.Environ(), "\n"))
	fmt.Printf("umask %03o\n", syscall.Umask(0))
	proxy, _ := http.ProxyFromEnvironment(httptest.NewRequest("GET", "https://kms.example", nil))
	fmt.Println("proxied", proxy != nil)
	for _, name := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
		_, err := os.Stat(os.Getenv(name))
		fmt.Println(name, "is hidden", os.Getenv(name) != "" && os.IsNotExist(err))
	}
}

func TestEnvironmentIsReset(t *testing.T) {
	if os.Getenv("KMSD_TEST_PRINT") != "" {
		printEnvironment()
		return
	}
	settings := []string{
		"AWS_PROFILE=work", "AWS_ENDPOINT_URL=http://kms.invalid", "AWS_CONFIG_FILE=" + os.DevNull,
		"KMSD_DATA=/data", "VAULT_TOKEN=token", "OTEL_SERVICE_NAME=shop",
	}
	others := []string{"KMSD_TEST_PRINT=1", "KMSD_SIM_BUG=none", "HOME=/home/ann", "HTTPS_PROXY=http://proxy.invalid"}
	reset := []string{
		"umask 022", "proxied false", "AWS_EC2_METADATA_DISABLED=true", testhost.KeepEnvironment + "=1",
		"AWS_CONFIG_FILE is hidden true", "AWS_SHARED_CREDENTIALS_FILE is hidden true",
	}
	for _, c := range []struct {
		name, keep     string
		want, unwanted []string
	}{
		{"started from a shell", "", reset, settings},
		{"started by a test", "1", append([]string{"umask 077"}, settings...), nil},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `umask 077; exec "$@"`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = slices.Concat(settings, others, []string{testhost.KeepEnvironment + "=" + c.keep})
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", c.name, err, out)
		}
		lines := strings.Split(string(out), "\n")
		for _, line := range slices.Concat(c.want, others) {
			if !slices.Contains(lines, line) {
				t.Errorf("%s: %q is missing in\n%s", c.name, line, out)
			}
		}
		for _, line := range c.unwanted {
			if slices.Contains(lines, line) {
				t.Errorf("%s: the test sees %s", c.name, line)
			}
		}
	}
}
