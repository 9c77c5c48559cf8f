//go:build softhsm

package pkcs11_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
)

// A user is a node that uses a token. Its timeouts expire only when the test triggers them.
type user struct {
	*pkcs11.Token
	t       *testing.T
	program string // notes the ids of its processes
	log     lines
	limits  map[time.Duration]chan func() // functions that expire each timeout
}

type lines chan string

func (l lines) Write(p []byte) (int, error) { l <- string(p); return len(p), nil }

const ofCall, ofProcess = 3 * time.Second, 30 * time.Second

func (k *token) user() *user {
	k.t.Helper()
	u := &user{t: k.t, program: program(k.t, "echo $$ >>$0.pids; exec "+k.program), log: make(lines, 1000), limits: map[time.Duration]chan func(){}}
	for _, d := range []time.Duration{ofCall, ofProcess, time.Minute} {
		u.limits[d] = make(chan func(), 1000)
	}
	var err error
	u.Token, err = pkcs11.NewToken(k.t.Context(), pkcs11.TokenConfig{
		URI: "token=kmsd%20test?module-path=" + softHSM + "&pin-source=file:" + k.pinFile, Program: u.program, Logger: slog.New(slog.NewTextHandler(u.log, nil)),
		Timeout: func(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			u.limits[d] <- cancel
			return ctx, cancel
		},
	})
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(u.Close)
	return u
}

func (u *user) do(op pkcs11.Op, label string, text []byte, want error) []byte {
	u.t.Helper()
	result, err := u.Do(u.t.Context(), pkcs11.Task{Op: op, Label: label, Text: text, Data: []byte("data"), Size: 1024})
	if !errors.Is(err, want) {
		u.t.Errorf("%s: got %v, want %v", op, err, want)
	}
	return result
}

// pass expires the next n timeouts of the given length, waiting for any that have not been set yet.
func (u *user) pass(n int, limit time.Duration) {
	for range n {
		(<-u.limits[limit])()
	}
}

// started checks that n processes were started, and returns the last one's ID.
func (u *user) started(n int) int {
	u.t.Helper()
	text, _ := os.ReadFile(u.program + ".pids")
	pids := strings.Fields(string(text))
	if len(pids) != n {
		u.t.Fatalf("%d processes were started, want %d", len(pids), n)
	}
	pid, err := strconv.Atoi(pids[n-1])
	if err != nil {
		u.t.Fatal(err)
	}
	return pid
}

func TestTokenKeys(t *testing.T) {
	k := newToken(t)
	a, b := k.user(), k.user()
	if one := b.do(pkcs11.Random, "", nil, nil); len(one) != 1024 || bytes.Equal(one, b.do(pkcs11.Random, "", nil, nil)) {
		t.Errorf("drew %x", one)
	}
	for _, label := range []string{"first", "first", "second"} {
		a.do(pkcs11.Make, label, nil, nil)
	}
	if list := k.keys("--list-objects"); strings.Count(list, "always sensitive, never extractable") != 2 || strings.Count(list, "AES length 32") != 2 {
		t.Errorf("the module has\n%s", list)
	}
	text := bytes.Repeat([]byte("long"), 1536)
	sealed := a.do(pkcs11.Encrypt, "first", text, nil)
	for range 100 { // memory is collected meanwhile
		if !bytes.Equal(b.do(pkcs11.Decrypt, "first", sealed, nil), text) {
			t.Fatal("another text")
		}
	}
	b.do(pkcs11.Decrypt, "second", sealed, pkcs11.WrongKey)
	if _, err := b.Do(t.Context(), pkcs11.Task{Op: pkcs11.Decrypt, Label: "first", Text: sealed}); !errors.Is(err, pkcs11.WrongKey) {
		t.Errorf("without the associated data: got %v", err)
	}
	b.started(1)

	for _, tt := range [][2]string{{"first", "was destroyed"}, {"", "may remain"}} {
		a.Discard(tt[0])
		if line := <-a.log; !strings.Contains(line, tt[1]) {
			t.Errorf("got %s, want %q", line, tt[1])
		}
	}
	b.do(pkcs11.Decrypt, "first", sealed, pkcs11.NoKey)
	b.do(pkcs11.Decrypt, "unknown", sealed, pkcs11.NoKey)
	b.started(3) // a new process has looked for each
	b.do(pkcs11.Encrypt, "second", text, nil)

	k.configure("slots.mechanisms = CKM_AES_KEY_GEN,CKM_AES_CBC\n")
	if _, err := k.user().Do(t.Context(), pkcs11.Task{Op: pkcs11.Make, Label: "third"}); err == nil || strings.Contains(k.keys("--list-objects"), "third") {
		t.Errorf("a module without GCM has made a key: %v", err)
	}
}

func TestTokenFails(t *testing.T) {
	k := newToken(t)
	var calls sync.WaitGroup

	// A wrong PIN is tried once.
	u := k.user()
	k.writePIN("1234567")
	for range 5 {
		calls.Go(func() { u.do(pkcs11.Check, "", nil, pkcs11.WrongPIN) })
	}
	calls.Wait()
	u.started(1)
	k.writePIN("123456")
	u.do(pkcs11.Check, "", nil, nil)

	// No caller notices that a process has died.
	if err := syscall.Kill(u.started(2), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	u.do(pkcs11.Check, "", nil, nil)
	u.started(3)

	// All processes hang after their login, and one caller too many comes.
	u = k.user()
	aside := k.program + ".real"
	if err := errors.Join(os.Rename(k.program, aside), os.Rename(program(t, "echo {}; echo >>"+u.program+".hangs; exec sleep 1000"), k.program)); err != nil {
		t.Fatal(err)
	}
	for range 16 {
		calls.Go(func() { u.do(pkcs11.Check, "", nil, pkcs11.ErrLate) })
	}
	for range time.Tick(10 * time.Millisecond) {
		if text, _ := os.ReadFile(u.program + ".hangs"); len(text) == 4 && len(u.limits[ofCall]) == 16 {
			break
		}
	}
	u.do(pkcs11.Check, "", nil, pkcs11.ErrOverloaded)
	u.pass(16, ofCall)
	calls.Wait()
	if err := os.Rename(aside, k.program); err != nil {
		t.Fatal(err)
	}
	u.pass(4, ofProcess)
	u.do(pkcs11.Check, "", nil, nil) // its slot is free once a process has exited
	u.started(5)
}
