package encryptcmd_test

import (
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/test/kit/fakekms"
)

func TestOutputFileIsCompleteOrUntouched(t *testing.T) {
	f := newFileFixture(t)
	message, existing := f.encrypt(severalFrames), f.write("existing", "old")
	for _, out := range []string{existing, f.path("new")} {
		f.fail("truncated", message[:len(message)-1], "decrypt", "-o", out)
		f.fail("data follows", message+"x", "decrypt", "-o", out)
		f.fail("standard input: not an encrypted file", "hello", "decrypt", "-o", out)
	}
	f.wantFiles("existing")
	f.want(f.read("existing"), "old")

	f.want(f.run(message, "decrypt", "-o", existing), "")
	f.wantFiles("existing")
	f.want(f.read("existing"), severalFrames)
	f.want(f.stat("existing").Mode().String(), "-rw-------")
}

func TestOutputMayBeTheInput(t *testing.T) {
	f := newFileFixture(t)
	name := strings.Repeat("n", 255)
	path := f.write(name, "hello")
	f.encrypt("", "-o", path, path)
	f.want(f.run("", "decrypt", path), "hello")
	f.run("", "decrypt", "-o", path, path)
	f.want(f.read(name), "hello")

	appending, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	f.must(err)
	defer appending.Close()
	if f.runIn(t.Context(), cli.Process{Stdout: appending, Stderr: io.Discard}, "encrypt", "--key", "alias/app", path) == nil {
		t.Error("standard output may be the input")
	}
	f.want(f.read(name), "hello")
}

func TestOutputThatIsNoRegularFile(t *testing.T) {
	f := newFileFixture(t)
	message := f.encrypt("hello")
	f.must(os.Symlink("target", f.path("link")))
	f.fail("symbolic link to a missing file", message, "decrypt", "-o", f.path("link"))
	f.write("target", "old")
	f.run(message, "decrypt", "-o", f.path("link"))
	f.want(f.read("target"), "hello")

	f.must(syscall.Mkfifo(f.path("fifo"), 0o600))
	reader, err := os.OpenFile(f.path("fifo"), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	f.must(err)
	defer reader.Close()
	f.run(message, "decrypt", "-o", f.path("fifo"))
	piped, err := io.ReadAll(reader)
	f.must(err)
	f.want(string(piped), "hello")
	if f.stat("link").Mode().Type() != fs.ModeSymlink || f.stat("fifo").Mode().Type() != fs.ModeNamedPipe {
		t.Error("the link or the pipe was replaced")
	}

	f.kms.Calls()
	if os.Getuid() == 0 {
		for _, name := range []string{"link", "fifo"} {
			f.must(os.Lchown(f.path(name), 1234, 1234))
			f.fail("belongs to another user", message, "decrypt", "-o", f.path(name))
		}
	}
	f.fail("is a directory", message, "decrypt", "-o", f.dir)
	f.fail("is a directory", "", "encrypt", "--key", "alias/app", f.dir)
	f.fail("writing "+f.path("missing/out")+": no such file", message, "decrypt", "-o", f.path("missing/out"))
	f.want(strings.Join(f.kms.Calls(), ", "), "")
}

// TestInterruptLeavesNothing cancels commands whose input stays open, and one whose input ends at
// the same time, as it does when Ctrl-C also kills the producer.
func TestInterruptLeavesNothing(t *testing.T) {
	f := newFileFixture(t)
	for _, c := range []struct {
		input string
		ends  bool
		args  []string
	}{
		{severalFrames, false, []string{"encrypt", "--key", "alias/app"}},
		{severalFrames, true, []string{"encrypt", "--key", "alias/app"}},
		{f.encrypt(severalFrames), false, []string{"decrypt"}},
		{"\x02", false, []string{"decrypt"}},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		stdin, feed := io.Pipe()
		go func() {
			_, _ = io.WriteString(feed, c.input)
			cancel()
			if c.ends {
				feed.Close()
			}
		}()
		err := f.runIn(ctx, cli.Process{Stdin: stdin, Stderr: io.Discard}, append(c.args, "-o", f.path("out"))...)
		feed.Close()
		if err == nil || !strings.Contains(err.Error(), "interrupted") {
			t.Errorf("%s: %v", c.args[0], err)
		}
		f.wantFiles()
	}
}

func TestFileFlags(t *testing.T) {
	f := newFileFixture(t)
	message := f.encrypt("hello", "--key", "alias/second", "--context", "a=b=c;d,e", "--context", "empty=")
	f.kms.Calls()
	f.want(f.run(message, "decrypt", "--key", fakekms.ARN("second"), "--context", "a=b=c;d,e", "-"), "hello")
	f.want(strings.Join(f.kms.Calls(), ", "), "Decrypt "+fakekms.ARN("second"))
	for text, args := range map[string][]string{
		"not encrypted under an allowed key": {"decrypt", "--account", "999999999999"},
		"wrong encryption context":           {"decrypt", "--context", "a=b"},
		"is not a key's name":                {"decrypt", "--key", "a b"},
		`"" is not a key`:                    {"decrypt", "--key", ""},
		`"" is not an account`:               {"decrypt", "--account", ""},
		"a file name is empty":               {"decrypt", "-o", ""},
		"given twice":                        {"decrypt", "--context", "a=1", "--context", "a=2"},
		"expected KEY=VALUE":                 {"decrypt", "--context", "a"},
		"missing flags: --key":               {"encrypt"},
		"name is empty":                      {"encrypt", "--key", "alias/app", ""},
		"reserved":                           {"encrypt", "--key", "alias/app", "--context", "aws-crypto-x=1"},
		"only named files":                   {"rewrap", "--key", "alias/app", "-"},
		`"x?" is not a key`:                  {"age", "identity", "--key", "x?"},
	} {
		f.fail(text, message, args...)
	}
	f.want(strings.Join(f.kms.Calls(), ", "), "")
}

func TestInspect(t *testing.T) {
	f := newFileFixture(t)
	const hostile = "x\nkey      arn:forged\x1b[2J\u202e"
	message := f.encrypt("hello", "--key", "alias/second", "--context", "note="+hostile)
	message = strings.Replace(message, "aws-kms", "raw\x1b\xff\n.", 1)
	f.kms.Calls()
	f.want(f.run(message, "inspect"), `file       -
suite      AES_256_GCM_HKDF_SHA512_COMMIT_KEY
other key  "`+fakekms.ARN("app")+`" of the provider "raw\x1b\xff\n."
key        `+fakekms.ARN("second")+`
context    note=x\nkey \x20 \x20 \x20arn:forged\x1b[2J\u202e
`)
	text := f.run(message, "inspect", "--json")
	var file struct {
		Keys []struct {
			ARN  string
			Info []byte
		}
		Context map[string]string
	}
	f.must(json.Unmarshal([]byte(text), &file))
	if file.Context["note"] != hostile || string(file.Keys[0].Info) != fakekms.ARN("app") || file.Keys[1].ARN != fakekms.ARN("second") ||
		strings.ContainsAny(text, "\x1b\u202e") {
		t.Errorf("got %s", text)
	}
	f.fail(`two\nlines: not an encrypted file`, "", "inspect", f.write("two\nlines", "hello"), f.write("good", message))
	f.want(strings.Join(f.kms.Calls(), ", "), "")
}

func TestArgumentsOfTheAgePlugin(t *testing.T) {
	t.Parallel()
	for argv, want := range map[string]string{
		"":             "",
		"kmsd encrypt": "encrypt",
		"/usr/bin/age-plugin-kmsd --age-plugin=identity-v1": "age plugin identity-v1",
		"age-plugin-kmsd recipient --key k":                 "age recipient --key k",
		"age-plugin-kmsd --version":                         "--version",
		"age-plugin-kmsd":                                   "age --help",
	} {
		if got := encryptcmd.Arguments(strings.Fields(argv)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %q, want %q", argv, got, want)
		}
	}
}

func TestMessageIsNotEncryptedInPlaceAgain(t *testing.T) {
	f := newFileFixture(t)
	for _, plaintext := range []string{"hello", severalFrames} {
		message := f.encrypt(plaintext)
		path := f.write("file", message)
		f.fail("already encrypted", "", "encrypt", "--key", "alias/app", "-o", path, path)
		f.fail("already encrypted", message, "encrypt", "--key", "alias/app", "-o", path)
		f.wantFiles("file")
		f.want(f.read("file"), message)

		f.encrypt(plaintext+"newer", "-o", path)
		f.want(f.run("", "decrypt", path), plaintext+"newer")
	}
}

func TestEncryptWarnsOfASecondLayerAndOfNoData(t *testing.T) {
	f := newFileFixture(t)
	path := f.write("file", f.encrypt("older"))
	for input, want := range map[string]string{
		f.encrypt("hello"): "kmsd: warning: standard input is already encrypted, so decrypting the output will also need its key\n",
		"":                 "kmsd: warning: standard input was empty, so the output contains no data\n",
		"AgR4 is a text":   "",
	} {
		var stderr strings.Builder
		out := path
		if input == "" {
			out = f.path("new")
		}
		f.must(f.runIn(t.Context(), cli.Process{Stdin: strings.NewReader(input), Stderr: &stderr}, "encrypt", "--key", "alias/app", "-o", out))
		f.want(stderr.String(), want)
		f.want(f.run("", "decrypt", out), input)
	}
}
