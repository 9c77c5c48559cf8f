//go:build slow

package containers_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/licensetest"
	"github.com/kmsd/kmsd/test/kit/manual"
)

func TestContainers(t *testing.T) {
	b := newBuilder(t)
	kmsd := b.build("")
	licensetest.Check(t, filepath.Join(kmsd.root, "usr/share/doc/kmsd/copyright"), filepath.Join(kmsd.root, "kmsd"))
	t.Run("dev", func(t *testing.T) { testDev(t, kmsd) })
	t.Run("awslocal", func(t *testing.T) { testAWSLocal(t, b) })
	t.Run("compose", func(t *testing.T) { testCompose(t, b, kmsd) })
}

// testDev runs the page's "docker run" arguments with a large seed file, and calls the cluster from
// another address as soon as it is healthy.
func testDev(t *testing.T, kmsd *image) {
	page := manual.Section(t, manual.Containers, "A development cluster")
	args := strings.Fields(regexp.MustCompile(`docker run .* kmsd (dev .*)`).FindStringSubmatch(page)[1])
	key := regexp.MustCompile(`AWS_ACCESS_KEY_ID=(\S+) AWS_SECRET_ACCESS_KEY=(\S+)`).FindStringSubmatch(page)
	const entries = 1000
	seed, text := filepath.Join(t.TempDir(), "seed.yaml"), "parameters:\n"
	for i := range entries {
		text += fmt.Sprintf("  - {name: p%d, value: v%[1]d}\n", i+1)
	}
	write(t, seed, text)

	n := newNetwork(t, "192.0.2.1")
	s := &service{image: kmsd, namespace: n.attach(t, "192.0.2.2"), mounts: []mount{
		{kmsd.newVolume(t, "/var/lib/kmsd"), "/var/lib/kmsd"}, {seed, "/seed.yaml"},
	}}
	for user, more := range map[string][]string{"1234:1234": nil, kmsd.config.User: {"--data", "/var/lib/kmsd"}} {
		s.image = &image{root: kmsd.root, config: kmsd.config}
		s.config.User = user
		if s.healthy(t) {
			t.Error("the health check passes without a process")
		}
		p := s.start(t, append(append(args, "--seed", "/seed.yaml"), more...)...)
		await(t, "the health check", func() bool { return s.healthy(t) })
		got := n.call(key[1]+":"+key[2], "ssm", "AmazonSSM.GetParameter", fmt.Sprintf(`{"Name":"p%d"}`, entries), "http://192.0.2.2:9400/")
		wantText(t, got, fmt.Sprintf(`"v%d"`, entries))
		await(t, "the variables", func() bool { return strings.Contains(p.printed(), "AWS_ENDPOINT_URL=http://127.0.0.1:9400 ") })
		check(t, p.stop())
		wantText(t, p.printed(), "WARNING: kmsd dev listens on :9400 over plain HTTP")
	}
}

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
}
