package realcluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testport"
)

// StartSeaweedFS starts an S3 store on the loopback interface, with the S3 server's configuration
// and an environment. It returns the store's URL and its data directory, before it is ready.
func StartSeaweedFS(t testing.TB, s3Config string, env ...string) (endpoint, dir string) {
	t.Helper()
	program, err := exec.LookPath("weed")
	if err != nil {
		t.Fatalf("SeaweedFS must be on the PATH (micromamba create -y -p DIR -c conda-forge seaweedfs): %v", err)
	}
	dir = t.TempDir()
	file := filepath.Join(t.TempDir(), "s3.json")
	if err := os.WriteFile(file, []byte(s3Config), 0o600); err != nil {
		t.Fatal(err)
	}
	first := testport.Row(t, 8)
	port := func(n int) string { return strconv.Itoa(first + n) }
	cmd := exec.Command(program, "server", "-dir="+dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer", "-s3", "-s3.config="+file,
		"-master.volumeSizeLimitMB=64", "-volume.max=50", "-master.telemetry=false",
		"-master.port="+port(0), "-master.port.grpc="+port(1), "-volume.port="+port(2), "-volume.port.grpc="+port(3),
		"-filer.port="+port(4), "-filer.port.grpc="+port(5), "-s3.port="+port(6), "-s3.port.grpc="+port(7), "-s3.port.iceberg=0")
	cmd.Dir, cmd.Env = dir, append(env, "HOME="+dir, "AWS_EC2_METADATA_DISABLED=true")
	StartDaemon(t, cmd)
	return "http://127.0.0.1:" + port(6), dir
}
