package encryptcmd_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/test/kit/fakekms"
)

func TestRewrapRetiresTheOldDataKey(t *testing.T) {
	f := newFileFixture(t)
	before := f.encrypt(severalFrames, "--context", "app=billing")
	path := f.write("file", before)
	f.want(f.run("", "rewrap", "--key", "alias/new", path), path+": "+fakekms.ARN("app")+" -> "+fakekms.ARN("new")+"\n")

	var dataKeys []string
	for _, text := range []string{before, f.read("file")} {
		m, err := envelope.Open(strings.NewReader(text))
		f.must(err)
		dataKey, err := envelope.NewUnwrapper(f.kms, envelope.Policy{}).Unwrap(t.Context(), m.Keys, m.Context)
		f.must(err)
		dataKeys = append(dataKeys, string(dataKey))
	}
	if dataKeys[0] == dataKeys[1] {
		t.Error("the data key is unchanged")
	}
	f.kms.Fail(fakekms.ARN("app"), fakekms.ErrDisabled)
	f.want(f.run("", "decrypt", "--context", "app=billing", path), severalFrames)
	f.wantFiles("file")
}

func TestRewrapKeepsAttributesAndLinks(t *testing.T) {
	f := newFileFixture(t)
	path := f.write("file", f.encrypt("hello"))
	f.must(unix.Setxattr(path, "user.origin", []byte("scanner"), 0))
	f.must(os.Chmod(path, 0o440))
	if os.Getuid() == 0 {
		f.must(os.Chown(path, 1234, 5678))
	}
	f.must(os.Symlink("file", f.path("link")))
	before := f.stat("file")
	f.run("", "rewrap", "--key", "alias/new", f.path("link"))

	f.want(f.run("", "decrypt", "--key", fakekms.ARN("new"), path), "hello")
	after := f.stat("file")
	f.want(after.Mode().String(), before.Mode().String())
	if a, b := after.Sys().(*syscall.Stat_t), before.Sys().(*syscall.Stat_t); a.Uid != b.Uid || a.Gid != b.Gid {
		t.Errorf("the owner is %d:%d, want %d:%d", a.Uid, a.Gid, b.Uid, b.Gid)
	}
	value := make([]byte, 16)
	n, err := unix.Getxattr(path, "user.origin", value)
	f.must(err)
	f.want(string(value[:n]), "scanner")
}

func TestRewrapLeavesFailedFilesUnchanged(t *testing.T) {
	f := newFileFixture(t)
	message := f.encrypt(severalFrames)
	unchanged := map[string]string{
		"foreign": f.run("hello", "encrypt", "--key", "alias/foreign"), "linked": message, "plain": "hello", "truncated": message[:len(message)-1],
	}
	args := []string{"rewrap", "--from-key", fakekms.ARN("app"), "--key", "alias/new", f.path("missing"), f.dir}
	for name, content := range unchanged {
		args = append(args, f.write(name, content))
	}
	f.must(os.Link(f.path("linked"), f.path("linked-too")))
	f.fail("6 of 7 files were not rewrapped", "", append(args, f.write("good", message))...)
	for name, content := range unchanged {
		f.want(f.read(name), content)
	}
	f.want(f.run("", "decrypt", "--key", fakekms.ARN("new"), f.path("good")), severalFrames)
	f.wantFiles("foreign", "good", "linked", "linked-too", "plain", "truncated")
}

func TestRewrapDoesNotOverwriteANewerFile(t *testing.T) {
	f := newFileFixture(t)
	path, newer := f.write("file", f.encrypt("hello")), f.write("newer", "written meanwhile")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.Header.Get("X-Amz-Target"), "GenerateDataKey") && os.Rename(newer, path) != nil {
			t.Error("the file could not be replaced")
		}
		f.kms.ServeHTTP(w, r)
	}))
	defer server.Close()
	f.endpoint = server.URL
	f.fail("another program has changed the file", "", "rewrap", "--key", "alias/new", path)
	f.want(f.read("file"), "written meanwhile")
	f.wantFiles("file")
}

func TestRewrapResumes(t *testing.T) {
	f := newFileFixture(t)
	first, second := f.write("first", f.encrypt(severalFrames)), f.write("second", f.encrypt("hello"))
	rewrap := func(paths ...string) []string {
		return append([]string{"rewrap", "--from-key", fakekms.ARN("app"), "--key", "alias/new"}, paths...)
	}
	f.run("", rewrap(first)...)
	done := f.read("first")
	f.want(f.run("", rewrap(first, second)...), first+": already rewrapped\n"+second+": "+fakekms.ARN("app")+" -> "+fakekms.ARN("new")+"\n")
	f.want(f.read("first"), done)

	old := f.encrypt("hello")
	for name, c := range map[string]struct{ content, refusal string }{
		"relabeled": {strings.Replace(old, "key/app", "key/new", 1), "could not be verified"},
		"appended":  {done + old, "could not be verified"},
		"truncated": {done[:len(done)-1], "truncated"},
		"extra key": {f.run("hello", "encrypt", "--key", "alias/new", "--key", "alias/other"), "allowed key"},
	} {
		f.fail(c.refusal, "", rewrap(f.write(name, c.content))...)
	}
	f.fail("wrong encryption context", "", rewrap(first, "--context", "app=billing")...)
}

func TestRewrapStopsWhenEveryFileWouldFail(t *testing.T) {
	f := newFileFixture(t)
	message, args := f.encrypt("hello"), []string{"rewrap", "--key", "alias/new"}
	for i := range 12 {
		args = append(args, f.write(fmt.Sprint(i), message))
	}
	for _, c := range []struct{ key, code, want string }{
		{"new", "NotFoundException", "(1 failed, 11 not tried)"},
		{"new", "DisabledException", "(1 failed, 11 not tried)"},
		{"new", "AccessDeniedException", "(10 failed, 2 not tried)"},
		{"app", "UnrecognizedClientException", "(1 failed, 11 not tried)"},
		{"app", "DisabledException", "kmsd: 12 of 12 files were not rewrapped\n"},
	} {
		f.kms.Fail(fakekms.ARN(c.key), errors.New(c.code))
		f.fail(c.want, "", args...)
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer proxy.Close()
	f.endpoint = proxy.URL
	f.fail("(1 failed, 11 not tried)", "", args...)
}

func TestKeyListsAreRefused(t *testing.T) {
	f := newFileFixture(t)
	f.fail("repeat --key", "", "encrypt", "--key", "alias/a,alias/b")
	f.fail("repeat the flag", "", "rewrap", "--key", "alias/a", "--from-key", fakekms.ARN("a")+","+fakekms.ARN("b"), "file")
	f.fail("one recipient for each", "", "age", "recipient", "--key", "alias/a,alias/b")
}

func TestRewrapPrintsJSON(t *testing.T) {
	f := newFileFixture(t)
	path := f.write("file", f.encrypt("hello"))
	const format = "{\n  \"file\": %q,\n  \"from\": [\n    %q\n  ],\n  \"to\": [\n    %q\n  ],\n  \"replaced\": %t,\n  \"losesSignature\": false\n}\n"
	for _, from := range []string{"app", "new"} {
		got := f.run("", "rewrap", "--json", "--from-key", fakekms.ARN("app"), "--key", "alias/new", path)
		f.want(got, fmt.Sprintf(format, path, fakekms.ARN(from), fakekms.ARN("new"), from == "app"))
	}
}
