package deptest_test

import (
	"os"
	"regexp"
	"testing"
)

func TestImageAndWorkflowsUseOneToolchain(t *testing.T) {
	t.Parallel()
	versions := map[string]string{}
	for _, name := range []string{"Dockerfile", ".github/workflows/ci.yaml", ".github/workflows/release.yaml"} {
		text, err := os.ReadFile("../../../" + name)
		match := regexp.MustCompile(`(?:FROM golang:|go-version: )([\d.]+)`).FindSubmatch(text)
		if match == nil {
			t.Fatalf("%s names no Go version (%v)", name, err)
		}
		versions[string(match[1])] = name
	}
	if len(versions) != 1 {
		t.Errorf("the Go versions differ: %v", versions)
	}
}
