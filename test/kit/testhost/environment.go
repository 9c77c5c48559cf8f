package testhost

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// KeepEnvironment is the variable that tells a test binary that another test has started it, and has
// chosen its environment. Children inherit it, unless a test builds their environment from nothing.
const KeepEnvironment = "KMSD_TEST_KEEP_ENVIRONMENT"

// KeepProxy is the variable that makes a test binary use the proxy that another test has set for it.
const KeepProxy = "KMSD_TEST_KEEP_PROXY"

var (
	// settingPrefixes begin the variables that kmsd and its libraries read.
	settingPrefixes = []string{"AWS_", "KMSD_", "VAULT_", "OTEL_"}
	// testPrefixes begin those of them that control the tests.
	testPrefixes = []string{"KMSD_TEST", "KMSD_BENCH_", "KMSD_SIM_"}
)

func init() {
	if !testing.Testing() {
		return
	}
	if os.Getenv(KeepProxy) == "" {
		ignoreProxy()
	}
	if os.Getenv(KeepEnvironment) == "" {
		resetEnvironment()
	}
	initResolver()
}

// initResolver makes Go's resolver create its channels now. If the first lookup were in a test with virtual
// time, they would belong to that test, and a lookup in any other would end the process. The context is
// canceled, so that no query is sent.
func initResolver() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, _ = (&net.Resolver{PreferGo: true}).LookupHost(ctx, "localhost")
}

// resetEnvironment removes what the developer's shell has configured.
func resetEnvironment() {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if hasAnyPrefix(name, settingPrefixes) && !hasAnyPrefix(name, testPrefixes) {
			os.Unsetenv(name)
		}
	}
	// HOME stays, because the go command finds its caches there.
	missing := filepath.Join(os.TempDir(), "kmsd-test-"+rand.Text())
	os.Setenv("AWS_CONFIG_FILE", filepath.Join(missing, "config"))
	os.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(missing, "credentials"))
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Setenv(KeepEnvironment, "1")
	syscall.Umask(0o022)
}

func hasAnyPrefix(name string, prefixes []string) bool {
	for _, prefix := range prefixes {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// ignoreProxy makes this process connect directly. net/http reads the proxy's variables only once, so
// they can be restored for the go command, which may have to download modules.
func ignoreProxy() {
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"} {
		if value, set := os.LookupEnv(name); set {
			os.Unsetenv(name)
			defer os.Setenv(name, value)
		}
	}
	_, _ = http.ProxyFromEnvironment(&http.Request{URL: new(url.URL)})
}
