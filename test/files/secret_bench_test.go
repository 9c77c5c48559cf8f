package files_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// BenchmarkSecretGet compares the CPU time of whole processes that read the same secret over TLS.
func BenchmarkSecretGet(b *testing.B) {
	c := realcluster.Start(b, 1)
	succeed(b, c.Command("kmsd", "secret", "put", "bench"), []byte("value"))
	cpu := func(cmd *exec.Cmd) float64 {
		if out := succeed(b, cmd, nil); strings.TrimSpace(string(out)) != "value" {
			b.Fatalf("%s printed %q", cmd, out)
		}
		return (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds() * 1000
	}
	var own, aws float64
	for b.Loop() {
		own += cpu(c.Command("kmsd", "secret", "get", "bench"))
		aws += cpu(c.Command("/usr/bin/aws", "--endpoint-url", c.Endpoints()[0], "secretsmanager", "get-secret-value",
			"--secret-id", "bench", "--query", "SecretString", "--output", "text"))
	}
	b.ReportMetric(own/float64(b.N), "kmsd-cpu-ms")
	b.ReportMetric(aws/float64(b.N), "aws-cpu-ms")
	b.ReportMetric(aws/own, "aws/kmsd")
}
