package clients_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// goEnvironment is the environment before TestMain clears it. The go command needs it to find its
// caches.
var goEnvironment = os.Environ()

const (
	printsHello  = `(?m)^hello$`
	installTools = "micromamba create -y -p DIR -c conda-forge go-sops opentofu terraform-provider-aws vault cosign helmfile"
)

// application is a workstation that is configured as docs/use/sdks.md describes.
type application struct {
	*workstation
	*snippets
}

// TestApplications runs the examples of the pages for application developers.
func TestApplications(t *testing.T) {
	t.Parallel()
	pages := []string{manual.SDKs, manual.Tools, manual.SecretsTools, manual.Testing}
	a := application{newWorkstation(t), readSnippets(t, pages...)}
	a.profile = a.get(t, manual.SDKs, "With variables", "sh") + a.get(t, manual.SDKs, "Retries and failover", "sh")
	a.profile += a.run(t, a.home, a.get(t, manual.SDKs, "AWS CLI", "sh")+"declare -f aws\ndeclare -p KEY\n")
	a.follow(t, a.home, manual.SecretsTools, "")
	for name, test := range map[string]func(*testing.T, string){
		"login": a.login, "no SDK": a.withoutSDK, "Go": a.goSDK, "kmsdtest": a.goTest, "Python": a.python, "JavaScript": a.javaScript,
		"SOPS": a.sops, "OpenTofu": a.openTofu, "Vault": a.vault, "cosign": a.cosign, "Go timeout": a.goTimeout,
		"test suite": a.testSuite, "helmfile": a.helmfile, "Ansible": a.ansible, "pipeline": a.tofuPipeline,
		"Java": a.java,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, t.TempDir())
		})
	}
}

// follow runs the commands of a section's console block, and checks their output.
func (a application) follow(t *testing.T, dir, page, heading string) {
	t.Helper()
	block := a.localize.Replace(a.get(t, page, heading, "console"))
	shell := manual.Shell{Dir: dir, Env: a.env, Prelude: a.localize.Replace(a.profile)}
	shell.Run(t, manual.Steps("```console\n"+block+"```\n"))
}

// login saves the profile in its own files, so that the other examples do not find it.
func (a application) login(t *testing.T, dir string) {
	w := *a.workstation
	w.profile += "export AWS_CONFIG_FILE=$PWD/config AWS_SHARED_CREDENTIALS_FILE=$PWD/credentials\n"
	application{&w, a.snippets}.follow(t, dir, manual.SDKs, "On a workstation")
}

func (a application) withoutSDK(t *testing.T, dir string) {
	const heading = "Without an SDK"
	a.follow(t, dir, manual.SDKs, heading)
	wantShown(t, a.run(t, dir, a.get(t, manual.SDKs, heading, "sh")), `"Plaintext":"\S{22}=="`)
}

// findTool returns the path of a program from conda-forge.
func findTool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%s must be on the PATH (%s): %v", name, installTools, err)
	}
	return path
}

// goProgram surrounds the page's Go statements, and writes the ciphertext to standard output.
const goProgram = `package main

import (
	"context"
	"log"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	%s
	if err == nil {
		_, err = os.Stdout.Write(out.CiphertextBlob)
	}
	return err
}
`

// buildGo builds a program as dir/example, and returns that path.
func (a application) buildGo(t *testing.T, dir, source string) string {
	path := filepath.Join(dir, "example")
	cmd := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", path, a.write(t, dir, "main.go", source))
	cmd.Env = withoutCgo()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

func withoutCgo() []string { return append(slices.Clone(goEnvironment), "CGO_ENABLED=0") }

func (a application) goSDK(t *testing.T, dir string) {
	a.buildGo(t, dir, fmt.Sprintf(goProgram, a.get(t, manual.SDKs, "Go", "go")))
	wantShown(t, a.run(t, dir, "./example >blob\naws kms decrypt --ciphertext-blob fileb://blob --query Plaintext --output text | base64 -d\n"), printsHello)
	a.runAsApplication(t, dir, "go", "./example >blob && kmsd decrypt --raw blob")
	shell := manual.Shell{Dir: manual.Path(t, "examples"), Env: withoutCgo(), Replace: []string{"kmsd dev", binaryPath + " dev"}}
	shell.Run(t, manual.Steps(manual.Section(t, manual.Examples, "Go")))
}

func (a application) python(t *testing.T, dir string) {
	a.write(t, dir, "example.py", a.get(t, manual.SDKs, "Python", "python"))
	wantShown(t, a.run(t, dir, "python3 example.py\n"), printsHello)
	a.runAsApplication(t, dir, "python", "python3 example.py")
	a.example(t, dir, "Python", "")
}

func (a application) javaScript(t *testing.T, dir string) {
	modules, err := filepath.Abs(filepath.Join(jsDir, "node_modules"))
	if err == nil {
		err = os.Symlink(modules, filepath.Join(dir, "node_modules"))
	}
	if err != nil {
		t.Fatal(err)
	}
	a.write(t, dir, "example.mjs", a.get(t, manual.SDKs, "JavaScript", "js"))
	wantShown(t, a.run(t, dir, a.get(t, manual.SDKs, "JavaScript", "sh")), printsHello)
	a.runAsApplication(t, dir, "javascript", "node example.mjs")
	a.example(t, dir, "JavaScript", "")
}

// runAsApplication runs a command that must print "hello". Its only settings for AWS and for the CA are
// those of a new application's env file, before and after a rotation.
func (a application) runAsApplication(t *testing.T, dir, name, command string) {
	t.Helper()
	const environment = `env -i PATH="$PATH" HOME="$PWD" HTTPS_PROXY="$HTTPS_PROXY" NO_PROXY="$NO_PROXY" AWS_EC2_METADATA_DISABLED=true`
	// Without an endpoint, the SDK for JavaScript would call Amazon despite the proxy.
	const load = `set -a; . ./app.env; : "${AWS_ENDPOINT_URL:?}"; `
	for _, job := range []string{"create " + name + " --key orders", "rotate " + name} {
		a.run(t, dir, "kmsd app "+job+" --env-file app.env\n")
		wantShown(t, a.run(t, dir, environment+" bash -ec '"+load+command+"'\n"), printsHello)
	}
}

// example runs a section of the examples' README on a copy of their folder.
func (a application) example(t *testing.T, dir, heading, prelude string) {
	t.Helper()
	prelude += fmt.Sprintf("mkdir examples && cd examples && cp -r %q/{seed.yaml,%s} .", manual.Path(t, "examples"), strings.ToLower(heading))
	manual.Shell{Dir: dir, Env: a.env, Prelude: prelude}.Run(t, manual.Steps(manual.Section(t, manual.Examples, heading)))
}

func (a application) sops(t *testing.T, dir string) {
	findTool(t, "sops")
	a.follow(t, dir, manual.Tools, "SOPS")
	wantShown(t, a.run(t, dir, "cat secrets.yaml\n"), `(?m)^password: ENC\[`)
}

// tofuSettings returns shell code with which OpenTofu finds the AWS provider and asks no questions.
func (a application) tofuSettings(t *testing.T) string {
	// conda-forge installs the provider under the name of Terraform's registry. OpenTofu gets it
	// from a local mirror, and has no other way to install providers.
	platform := runtime.GOOS + "_" + runtime.GOARCH
	found, err := filepath.Glob(filepath.Join(filepath.Dir(findTool(t, "tofu")), "..", "plugins", "*", "hashicorp", "aws", "*", platform))
	if err != nil || len(found) == 0 {
		t.Fatalf("the AWS provider must be installed with tofu (%s): %v", installTools, err)
	}
	mirror := t.TempDir()
	version := filepath.Join(mirror, "registry.opentofu.org", "hashicorp", "aws", filepath.Base(filepath.Dir(found[0])))
	if err = os.MkdirAll(version, 0o700); err == nil {
		err = os.Symlink(found[0], filepath.Join(version, platform))
	}
	if err != nil {
		t.Fatal(err)
	}
	config := a.write(t, mirror, "tofurc", fmt.Sprintf("provider_installation {\n  filesystem_mirror {\n    path = %q\n  }\n}\n", mirror))
	return "export TF_CLI_CONFIG_FILE=" + config + " TF_CLI_ARGS=-no-color TF_CLI_ARGS_apply=-auto-approve\n"
}

func (a application) openTofu(t *testing.T, dir string) {
	settings := a.tofuSettings(t)
	const resources = "Terraform and OpenTofu resources"
	a.example(t, t.TempDir(), "Terraform", settings)
	a.write(t, dir, "main.tf", manual.Read(t, "examples/terraform/main.tf"))
	a.write(t, dir, "encryption.tf", a.get(t, manual.Tools, "OpenTofu state encryption", "hcl"))
	a.writeSecretResources(t, dir) // in the same configuration, because the provider takes seconds to start
	applied := a.run(t, dir, settings+a.get(t, manual.Tools, resources, "sh"))
	wantShown(t, applied, `18 added`)
	wantSecretOutputs(t, applied, "first", 1)
	if state := a.run(t, dir, "cat terraform.tfstate\n"); !strings.Contains(state, "encrypted_data") || strings.Contains(state, "invoices") {
		t.Error("the state is not encrypted")
	}
	// The plan decrypts the state, and exits with 2 if what kmsd returns differs from it.
	wantShown(t, a.run(t, dir, settings+"tofu plan -detailed-exitcode -out=plan\ncat plan\n"), `encrypted_data`)
	a.changeSecretResources(t, dir, settings)
	wantShown(t, a.run(t, dir, settings+"tofu apply -destroy\n"), `18 destroyed`)
	a.wantSecretResourcesGone(t, dir)
}

func (a application) cosign(t *testing.T, dir string) {
	findTool(t, "cosign")
	wantShown(t, a.run(t, dir, a.get(t, manual.Tools, "cosign", "sh")), `Verified OK`)
}

// testSuite runs the script with a "make test" that creates a key in a Region of its own, and then
// with one that uses the seed file.
func (a application) testSuite(t *testing.T, dir string) {
	a.follow(t, dir, manual.Testing, "")
	w, script := *a.workstation, a.get(t, manual.Testing, "", "sh")
	w.profile = fakeMake(`aws --endpoint-url "$AWS_ENDPOINT_URL" --region us-test-1 kms create-key`)
	wantShown(t, w.run(t, dir, script), `arn:aws:kms:us-test-1:`+account+`:key/`)

	w.profile = "cat >seed.yaml <<'END'\n" + a.get(t, manual.Testing, "Seed files", "yaml") + "END\n" +
		fakeMake(`aws --endpoint-url "$AWS_ENDPOINT_URL" kms describe-key --key-id alias/invoices`)
	wantShown(t, w.run(t, dir, strings.Replace(script, "kmsd dev", "kmsd dev --seed seed.yaml", 1)), `key/1234abcd-`)
}

// fakeMake returns shell code that puts a make on the PATH which runs one command.
func fakeMake(command string) string {
	return "cat >make <<'END'\n#!/bin/sh\n" + command + "\nEND\nchmod +x make\nPATH=$PWD:$PATH\n"
}

// goTest runs the page's test in a module of its own. The workspace lets it reuse kmsd's compiled packages.
func (a application) goTest(t *testing.T, dir string) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	a.write(t, dir, "go.mod", "module example.com/orders\n\ngo 1.27\n")
	a.write(t, dir, "orders_test.go", a.get(t, manual.Testing, "Go tests", "go"))
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `go work init . "$0"; go test -vet=off -v`, root)
	cmd.Dir = dir
	cmd.Env = append(slices.Clone(goEnvironment), "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	wantShown(t, string(out), `PASS: TestCreateKey`)
}
