package encryptcmd_test

import (
	"bytes"
	"context"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/test/kit/fakekms"
)

// fileFixture runs the file commands in this process, with a fake KMS and a directory.
type fileFixture struct {
	t        *testing.T
	kms      *fakekms.KMS
	endpoint string
	dir      string
	// httpClient replaces the network, unless it is nil.
	httpClient aws.HTTPClient
}

func newFileFixture(t *testing.T) *fileFixture {
	t.Parallel()
	f := &fileFixture{t: t, kms: new(fakekms.KMS), dir: t.TempDir()}
	server := httptest.NewServer(f.kms)
	t.Cleanup(server.Close)
	f.endpoint = server.URL
	return f
}

// runIn runs a command with the given streams, and prints its error like the real program.
func (f *fileFixture) runIn(ctx context.Context, p cli.Process, args ...string) error {
	var tree struct {
		Encrypt encryptcmd.Encrypt `cmd:""`
		Decrypt encryptcmd.Decrypt `cmd:""`
		Inspect encryptcmd.Inspect `cmd:""`
		Rewrap  encryptcmd.Rewrap  `cmd:""`
		Age     encryptcmd.Age     `cmd:""`
	}
	if args[0] != "inspect" && args[0] != "age" {
		args = append(slices.Clip(args), "--endpoint", f.endpoint, "--ca-bundle=")
	}
	p.LoadAWSConfig = func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) {
		return aws.Config{Region: fakekms.Region, HTTPClient: f.httpClient, Credentials: credentials.NewStaticCredentialsProvider("id", "secret", "")}, nil
	}
	std := cli.NewStreams(p)
	command, err := kong.Must(&tree).Parse(args)
	if err == nil {
		command.BindTo(ctx, (*context.Context)(nil))
		err = command.Run(std)
	}
	if err != nil {
		std.PrintError(err)
	}
	return err
}

// run runs a command that must succeed, and returns its standard output.
func (f *fileFixture) run(stdin string, args ...string) string {
	f.t.Helper()
	var stdout, stderr bytes.Buffer
	if err := f.runIn(f.t.Context(), cli.Process{Stdin: strings.NewReader(stdin), Stdout: &stdout, Stderr: &stderr}, args...); err != nil || stderr.Len() > 0 {
		f.t.Fatalf("%q: %v\n%s", args, err, &stderr)
	}
	return stdout.String()
}

// fail runs a command that must fail and print text on standard error.
func (f *fileFixture) fail(text, stdin string, args ...string) {
	f.t.Helper()
	var stderr bytes.Buffer
	err := f.runIn(f.t.Context(), cli.Process{Stdin: strings.NewReader(stdin), Stdout: io.Discard, Stderr: &stderr}, args...)
	if err == nil || !strings.Contains(stderr.String(), text) {
		f.t.Errorf("%q: got %q, want an error with %q", args, &stderr, text)
	}
}

func (f *fileFixture) encrypt(plaintext string, args ...string) string {
	f.t.Helper()
	return f.run(plaintext, append([]string{"encrypt", "--key", "alias/app"}, args...)...)
}

func (f *fileFixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fileFixture) write(name, content string) string {
	f.t.Helper()
	f.must(os.WriteFile(f.path(name), []byte(content), 0o644))
	return f.path(name)
}

func (f *fileFixture) read(name string) string {
	f.t.Helper()
	content, err := os.ReadFile(f.path(name))
	f.must(err)
	return string(content)
}

func (f *fileFixture) stat(name string) os.FileInfo {
	f.t.Helper()
	info, err := os.Lstat(f.path(name))
	f.must(err)
	return info
}

// wantFiles checks the directory's whole content.
func (f *fileFixture) wantFiles(names ...string) {
	f.t.Helper()
	entries, err := os.ReadDir(f.dir)
	f.must(err)
	if !slices.EqualFunc(entries, names, func(e os.DirEntry, name string) bool { return e.Name() == name }) {
		f.t.Errorf("the directory has %v, want %q", entries, names)
	}
}

func (f *fileFixture) want(got, want string) {
	f.t.Helper()
	if got != want {
		f.t.Errorf("got %.500q, want %.500q", got, want)
	}
}

func (f *fileFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// severalFrames is long enough for some of it to be written before its end is read.
var severalFrames = strings.Repeat("0123456789abcdef", 40_000)
