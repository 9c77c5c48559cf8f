//go:build slow

package buckets_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// Each store has one empty bucket and one access key, in the form that Garage requires.
const (
	backupBucket = "backups"
	storeKeyID   = "GK0123456789abcdef01234567"
	storeSecret  = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
)

const garageConfig = `metadata_dir = "%[1]s/meta"
data_dir = "%[1]s/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = %[2]q
rpc_public_addr = %[2]q
rpc_secret = %[3]q
[s3_api]
s3_region = %[4]q
api_bind_addr = %[5]q
`

func startGarage(t *testing.T, address string) {
	dir := t.TempDir()
	file := filepath.Join(dir, "garage.toml")
	must(t, os.WriteFile(file, fmt.Appendf(nil, garageConfig, dir, testport.Addr(t), storeSecret, realcluster.Region, address), 0o600))
	garage := func(args ...string) *exec.Cmd {
		return exec.Command("garage", append([]string{"-c", file}, args...)...)
	}
	realcluster.StartDaemon(t, garage("server"))
	realcluster.Until(t, "Garage", func() bool { return garage("status").Run() == nil })
	node, err := garage("node", "id", "--quiet").Output()
	must(t, err)
	id, _, _ := strings.Cut(string(node), "@")
	for _, line := range []string{
		"layout assign --zone a --capacity 1G " + id,
		"layout apply --version 1",
		"bucket create " + backupBucket,
		"key import --yes " + storeKeyID + " " + storeSecret,
		"bucket allow --read --write --key " + storeKeyID + " " + backupBucket,
	} {
		if out, err := garage(strings.Fields(line)...).CombinedOutput(); err != nil {
			t.Fatalf("garage %s: %v\n%s", line, err, out)
		}
	}
}

func startRclone(t *testing.T, address string) {
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, backupBucket), 0o700))
	cmd := exec.Command("rclone", "serve", "s3", dir, "--addr", address, "--auth-key", storeKeyID+","+storeSecret)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	realcluster.StartDaemon(t, cmd)
}

func awaitListener(t *testing.T, address string) {
	realcluster.Until(t, "the store", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
