//go:build slow

package kmip_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testport"
)

const (
	fsid = "3f6d1c52-7a0e-4b8d-9c21-5e4f0a9b7d13"
	// osdPorts is more than the OSD needs for its clients, peers and heartbeats.
	osdPorts = 8
)

// ceph is a running Ceph cluster with a gateway.
type ceph struct {
	t                *testing.T
	root, lib        string // the unpacked packages, and their libraries
	dir              string
	monitor, gateway string // addresses
	s3               *s3.Client
}

// startCeph appends settings to the gateway's section of ceph.conf.
func startCeph(t *testing.T, settings string) *ceph {
	c := &ceph{t: t, dir: testhost.SocketDir(t), monitor: testport.Addr(t), gateway: testport.Addr(t)}
	c.unpack()
	writeFile(t, c.dir, "ceph.conf", c.config()+settings)
	c.run("monmaptool", "--create", "--fsid", fsid, "--addv", "a", "[v2:"+c.monitor+"]", "monmap")
	c.run("ceph-mon", "--mkfs", "-i", "a", "--monmap", "monmap")
	realcluster.StartDaemon(t, c.command("ceph-mon", "-d", "-i", "a"))
	realcluster.Until(t, "the monitor", func() bool { return listens(c.monitor) })
	check(t, os.Mkdir(filepath.Join(c.dir, "osd"), 0o700))
	c.run("ceph-osd", "--mkfs", "-i", "0")
	realcluster.StartDaemon(t, c.command("ceph-osd", "-d", "-i", "0"))
	c.run("radosgw-admin", "user", "create", "--uid=app", "--display-name=app", "--access-key=S3APP", "--secret-key=S3SECRET")
	realcluster.StartDaemon(t, c.command("radosgw", "-d"))
	realcluster.Until(t, "the gateway", func() bool { return listens(c.gateway) })
	c.s3 = s3.New(s3.Options{
		BaseEndpoint: new("http://" + c.gateway), Region: "default", UsePathStyle: true, Retryer: aws.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider("S3APP", "S3SECRET", ""),
	})
	return c
}

func (c *ceph) unpack() {
	cache, err := os.UserCacheDir()
	check(c.t, err)
	c.root = filepath.Join(cache, "kmsd-ceph")
	output(c.t, exec.CommandContext(c.t.Context(), "bash", "testdata/unpack-ceph.sh", c.root))
	classes, _ := filepath.Glob(filepath.Join(c.root, "usr/lib/*/rados-classes"))
	if len(classes) != 1 {
		c.t.Fatalf("%s is incomplete: remove it", c.root)
	}
	c.lib = filepath.Dir(classes[0])
}

func (c *ceph) config() string {
	first := testport.Row(c.t, osdPorts)
	values := map[string]string{
		"fsid": fsid, "dir": c.dir, "lib": c.lib, "monitor": c.monitor, "gateway": c.gateway,
		"firstPort": strconv.Itoa(first), "lastPort": strconv.Itoa(first + osdPorts - 1),
	}
	return os.Expand(manual.Read(c.t, "test/kmip/testdata/ceph.conf"), func(name string) string { return values[name] })
}

func (c *ceph) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), filepath.Join(c.root, "usr/bin", name), args...)
	libraries := []string{c.lib, filepath.Join(c.lib, "ceph"), filepath.Join(c.root, "lib", filepath.Base(c.lib))}
	cmd.Dir = c.dir
	cmd.Env = []string{"CEPH_CONF=" + filepath.Join(c.dir, "ceph.conf"), "LD_LIBRARY_PATH=" + strings.Join(libraries, ":")}
	return cmd
}

func (c *ceph) run(name string, args ...string) string {
	c.t.Helper()
	return output(c.t, c.command(name, args...))
}

// stored returns the bytes that the OSD holds for a small S3 object.
func (c *ceph) stored(name string) string {
	const pool = "--pool=default.rgw.buckets.data"
	for object := range strings.FieldsSeq(c.run("rados", pool, "ls")) {
		if strings.HasSuffix(object, "_"+name) {
			return c.run("rados", pool, "get", object, "-")
		}
	}
	c.t.Fatalf("the pool has no object for %s", name)
	return ""
}
