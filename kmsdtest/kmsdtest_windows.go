package kmsdtest

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// Start calls t.Fatal, because no node runs on Windows. A package's other tests still compile and run.
func Start(t testing.TB) aws.Config {
	t.Helper()
	t.Fatal("kmsdtest: Start needs Linux or WSL")
	return aws.Config{}
}
