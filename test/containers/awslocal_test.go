//go:build slow

package containers_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// buildAWSLocal builds deploy/awslocal. This machine's AWS CLI stands in for the base image.
func (b builder) buildAWSLocal() *image {
	base := b.t.TempDir()
	skeleton(b.t, filepath.Join(base, "root"))
	write(b.t, filepath.Join(base, "Containerfile"), "FROM scratch\nCOPY root/ /\nENV PATH=/usr/bin HOME=/tmp\nUSER 0:0\n")
	b.buildah("build", "--tag", "amazon/aws-cli", base)
	b.buildah("build", "--pull-never", "--format", "docker", "--tag", "kmsd-awslocal", manual.Path(b.t, "deploy/awslocal"))
	built := b.open("kmsd-awslocal")
	built.hostUsr = true
	return built
}

// testAWSLocal runs the manual's recipes for replacing LocalStack.
func testAWSLocal(t *testing.T, b builder) {
	b.t = t
	project := t.TempDir()
	scripts := filepath.Join(project, "ready.d")
	write(t, filepath.Join(scripts, "README"), "exit 1\n")
	write(t, filepath.Join(scripts, "keys.sh"), `#!/bin/bash -e
key=$(awslocal kms create-key --query KeyMetadata.KeyId --output text)
aws --endpoint-url=http://127.0.0.1:4566 kms create-alias --alias-name alias/app --target-key-id "$key"
`)
	write(t, filepath.Join(scripts, "region.sh"), "AWS_DEFAULT_REGION=eu-west-1 awslocal kms create-key | grep -q :eu-west-1:\n")
	write(t, filepath.Join(scripts, "a directory/secrets.sh"), "awslocal secretsmanager create-secret --name db --kms-key-id alias/app --secret-binary hello\n")
	const encodedValue = `"aGVsbG8="`

	n := newNetwork(t, "192.0.2.1")
	s := &service{image: b.buildAWSLocal(), namespace: n.attach(t, "192.0.2.2"), mounts: []mount{{scripts, "/etc/localstack/init/ready.d"}}}
	p := s.start(t)
	await(t, "the health check", func() bool { return s.healthy(t) || !p.Running() })
	got := n.call("test:test", "secretsmanager", "secretsmanager.GetSecretValue", `{"SecretId":"db"}`, "http://192.0.2.2:4566/")
	wantText(t, got, encodedValue)
	wantText(t, output(t, s.command(t, "awslocal", "kms", "list-aliases")), ":000000000000:alias/app")
	p.kill()

	// Without a container. The tests have their endpoint and their credential in the source.
	write(t, filepath.Join(project, "bin/make"), `#!/bin/sh
export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test
aws --endpoint-url http://127.0.0.1:4566 secretsmanager list-secrets --query 'length(SecretList)'
`)
	check(t, os.Chmod(filepath.Join(project, "bin/make"), 0o755))
	check(t, os.Symlink(filepath.Join(s.root, "opt/kmsd/kmsd"), filepath.Join(project, "bin/kmsd")))
	check(t, os.Symlink(manual.Path(t, "deploy"), filepath.Join(project, "deploy")))
	var recipes string
	for _, heading := range []string{"Switch from LocalStack or local-kms", "LocalStack's init scripts"} {
		recipes += manual.Block(t, manual.Section(t, manual.Testing, heading), "sh")
	}
	cmd := exec.Command("ip", "netns", "exec", n.name, "sh", "-ec", "PATH=$PWD/bin:$PATH\n"+recipes)
	cmd.Dir = project
	if counts := output(t, cmd); !strings.HasPrefix(counts, "0\n") || !strings.HasSuffix(counts, "\n1") {
		t.Errorf("want no secret without the scripts, and one with them:\n%s", counts)
	}

	for _, program := range []string{"run-init", "awslocal"} {
		out, _ := s.command(t, "env", "AWS_ENDPOINT_URL=https://127.0.0.1:4566", program, "/etc/localstack/init/ready.d", "true").CombinedOutput()
		wantText(t, string(out), "kmsd dev -- "+program)
	}

	refused := func(want string) {
		p := s.start(t)
		await(t, "the container to exit", func() bool { return !p.Running() })
		if p.Err == nil || s.healthy(t) {
			t.Errorf("%s: the container succeeded, or is healthy", want)
		}
		wantText(t, p.printed(), want)
	}
	write(t, filepath.Join(scripts, "2.sh"), "#!/bin/sh -e\n(exit 7)\ntrue\n")
	refused("2.sh failed with exit code 7")
	write(t, filepath.Join(scripts, "1.py"), "raise SystemExit(8)\n")
	refused("1.py failed with exit code 8")
	write(t, filepath.Join(scripts, "0.sh"), "echo hello\r\n")
	refused("CRLF")
	write(t, filepath.Join(scripts, "0.sh"), "\ufeffecho hello\ntrue\n")
	refused("BOM")
	s.mounts = nil
	refused("has no *.sh or *.py scripts")
}
