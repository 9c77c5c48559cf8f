//go:build slow

package adoption

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// debianModule is the p11-kit-client.so that the page names.
const debianModule = "/usr/lib/x86_64-linux-gnu/pkcs11/p11-kit-client.so"

func TestSigningOnThreeNodes(t *testing.T) {
	t.Parallel()
	c := realcluster.Start(t, 3)
	modules := append([]string{debianModule}, strings.Fields(os.Getenv("KMSD_TEST_P11_KIT"))...)
	if len(modules) == 1 {
		t.Fatal("KMSD_TEST_P11_KIT must list the p11-kit-client.so of later releases: run .ci/run adoption")
	}
	t.Run("Tokens", func(t *testing.T) { testTokens(newUser(t, c, "us-tokens-1")) })
	for i, module := range modules {
		t.Run(fmt.Sprint("Client", i), func(t *testing.T) {
			u := newUser(t, c, fmt.Sprint("us-client-", i))
			suffix := fmt.Sprint(i, " --") // applications belong to all Regions
			u.shell.Replace = []string{debianModule, module, "app create ca --", "app create ca" + suffix, "--app ca --", "--app ca" + suffix,
				"builder --", "builder" + suffix, "app create web --", "app create web" + suffix, "--app web --", "--app web" + suffix}
			u.setenv("PKCS11_MODULE_PATH=" + module)
			testCodeSigning(u, i)
			testMechanisms(u)
			testWebServer(u, i)
		})
	}
	t.Run("Failures", func(t *testing.T) { testAgentFailures(newUser(t, c, "us-failures-1")) })
}

// startAgent runs the command that a section shows.
func (u *user) startAgent(heading string) *realcluster.Daemon {
	u.Helper()
	script := manual.Block(u, manual.Section(u, manual.Signing, heading), "sh")
	d := realcluster.StartDaemon(u, u.command(strings.Replace(script, "kmsd pkcs11-agent", "exec kmsd pkcs11-agent", 1)))
	u.await(d, "listening")
	return d
}

// wantSignatures waits until the audit log has exactly some successful calls of Sign by an application.
func (u *user) wantSignatures(app string, want int) {
	u.Helper()
	u.check(launcher.Await(u.Context(), time.Minute, time.Second, func() error {
		out := u.run(0, "kmsd audit search --operation Sign --limit 0 --user "+app+" 2>/dev/null | jq -s 'map(select(.errorCode == null)) | length'")
		if strings.TrimSpace(out) != fmt.Sprint(want) {
			return fmt.Errorf("%s has %s records of Sign, want %d", app, out, want)
		}
		return nil
	}))
}

func testCodeSigning(u *user, round int) {
	u.follow(manual.Signing, "Start the PKCS #11 agent")
	u.startAgent("Start the PKCS #11 agent")
	u.follow(manual.Signing, "Run a CA with OpenSSL")
	u.wantSignatures(fmt.Sprint("ca", round), 2)

	u.write("app.go", "package main\n\nfunc main() {}\n")
	build := exec.CommandContext(u.Context(), "go", "build", "-o", "app.exe", "app.go")
	build.Dir, build.Env = u.shell.Dir, append(os.Environ(), "GOOS=windows", "GOARCH=amd64")
	if out, err := build.CombinedOutput(); err != nil {
		u.Fatalf("%v\n%s", err, out)
	}
	u.run(0, "jar cf app.jar app.go")
	const heading = "Sign Windows programs and JAR files"
	before, after, _ := strings.Cut(manual.Section(u, manual.Signing, heading), "```sh")
	u.shell.Run(u, manual.Steps(before))
	u.run(2, "head -c -100 chain.pem >cut.pem; kmsd pkcs11-agent --key code --cert cut.pem --socket s", "truncated or damaged")
	u.run(0, `for file in code.pem ca.pem; do printf '\xef\xbb\xbf'; cat $file; done >marked.pem`)
	u.shell.Replace = append(u.shell.Replace, "--cert chain.pem", "--cert "+[]string{"chain.pem", "marked.pem"}[round%2])
	u.startAgent(heading)
	u.shell.Run(u, manual.Steps(after))
	u.wantSignatures(fmt.Sprint("builder", round), 2)
}

// testMechanisms has OpenSSL verify each kind of signature, with the public key that kmsd prints.
func testMechanisms(u *user) {
	u.run(0, `for spec in RSA_2048 ECC_NIST_P256 ECC_NIST_P384 ECC_NIST_P521; do
kmsd key create $spec --type $spec; kmsd key public $spec >$spec.pem; done; seq 1000 >file`)
	agent := u.start("kmsd pkcs11-agent --socket all.sock --key RSA_2048 --key ECC_NIST_P256 --key ECC_NIST_P384 --key ECC_NIST_P521", "listening")
	prelude := `export P11_KIT_SERVER_ADDRESS=unix:path=$PWD/all.sock
check() { openssl dgst -engine pkcs11 -keyform engine -sign "pkcs11:object=$1;type=private" "${@:2}" -out sig file
openssl dgst -verify $1.pem "${@:2}" -signature sig file; }
pss='-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest'
`
	u.run(0, prelude+`for hash in -sha256 -sha384 -sha512; do
for key in RSA_2048 ECC_NIST_P256 ECC_NIST_P384 ECC_NIST_P521; do check $key $hash; done; check RSA_2048 $hash $pss; done`, `(?s)(Verified OK.*){15}`)
	for flags, cause := range map[string]string{
		"RSA_2048 -sha1": "is not a digest of SHA-256", "ECC_NIST_P256 -sha1": "key=ECC_NIST_P256",
		"RSA_2048 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:20": "salt=20", "RSA_2048 $pss -sigopt rsa_mgf1_md:sha512": "salt=32",
	} {
		u.run(1, prelude+"check "+flags)
		u.await(agent, cause)
	}
	const tool = "pkcs11-tool --module $PKCS11_MODULE_PATH "
	u.run(0, prelude+tool+"--show-info --list-slots --list-mechanisms --list-objects", `token label +: kmsd`, "RSA-PKCS-PSS", `(?s)(Private Key Object.*){4}`)
	u.run(0, prelude+tool+"--read-object --type pubkey --label RSA_2048 | openssl pkey -pubin -inform DER | cmp - RSA_2048.pem")
	u.run(0, "stat -c %a all.sock", "600")
}

// A signingProgram keeps one connection to the agent, as a server does.
type signingProgram struct {
	in  io.Writer
	out *bufio.Reader
}

func buildSigningProgram(t testing.TB) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pkcs11_sign")
	out, err := exec.CommandContext(t.Context(), "gcc", "-Wall", "-Werror", "-I/usr/include/p11-kit-1", "-o", path, "testdata/pkcs11_sign.c").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

func startSigningProgram(t testing.TB, path, socket string) *signingProgram {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), path, debianModule)
	cmd.Env = []string{"P11_KIT_SERVER_ADDRESS=unix:path=" + socket}
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return &signingProgram{in, bufio.NewReader(out)}
}

// sign returns the last return value of some signatures, or -1 if the program has ended.
func (p *signingProgram) sign(count int) (result int) {
	fmt.Fprintln(p.in, count)
	if _, err := fmt.Fscanln(p.out, &result); err != nil {
		return -1
	}
	return result
}
