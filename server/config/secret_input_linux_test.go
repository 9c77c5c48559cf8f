package config

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// openTerminal creates a pseudoterminal. Writing to typing simulates input, and reading from it
// returns the terminal's output.
func openTerminal(t *testing.T) (typing *os.File, path string) {
	t.Helper()
	typing, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { typing.Close() })
	if err := unix.IoctlSetPointerInt(int(typing.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(typing.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	path = fmt.Sprint("/dev/pts/", number)
	held, err := os.OpenFile(path, os.O_RDWR|unix.O_NOCTTY, 0) // keeps the terminal open when others close it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { held.Close() })
	return typing, path
}

// awaitText reads what the terminal shows until it has shown text.
func awaitText(t *testing.T, from *os.File, shown *bytes.Buffer, text string) {
	t.Helper()
	for b := make([]byte, 1024); !strings.Contains(shown.String(), text); {
		n, err := from.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		shown.Write(b[:n])
	}
}

func echoes(t *testing.T, terminal *os.File) bool {
	t.Helper()
	state, err := unix.IoctlGetTermios(int(terminal.Fd()), getTermios)
	if err != nil {
		t.Fatal(err)
	}
	return state.Lflag&unix.ECHO != 0
}

func TestPassphraseIsTyped(t *testing.T) {
	t.Parallel()
	const secret = "correct horse battery staple"
	for _, tt := range []struct{ again, want string }{{secret, ""}, {"incorrect horse", "the two passphrases differ"}} {
		typing, path := openTerminal(t)
		var text []byte
		done := make(chan error, 1)
		go func() (err error) {
			defer func() { done <- err }()
			text, err = readPassphrase(t.Context(), path, true)
			return err
		}()
		var shown bytes.Buffer
		for _, line := range [][2]string{{"Seal passphrase: ", secret}, {"Enter it again: ", tt.again}} {
			awaitText(t, typing, &shown, line[0])
			if _, err := typing.WriteString(line[1] + "\n"); err != nil {
				t.Fatal(err)
			}
		}
		err := <-done
		if tt.want == "" && (err != nil || string(text) != secret) || tt.want != "" && (err == nil || err.Error() != tt.want) {
			t.Errorf("got %q, %v, want %q", text, err, tt.want)
		}
		awaitText(t, typing, &shown, "again: \r\n")
		if strings.Contains(shown.String(), "horse") || !echoes(t, typing) {
			t.Errorf("the terminal has shown %q, and its echo is on: %t", shown.String(), echoes(t, typing))
		}
	}
}

func TestSkippedLineShowsTheHint(t *testing.T) {
	t.Parallel()
	r := &secretReader{hint: "More: ", extract: bytes.TrimSpace}
	var shown bytes.Buffer
	if line, err := r.readLine(strings.NewReader("\n\nsecret\n"), &shown); string(line) != "secret" || shown.String() != "More: " {
		t.Errorf("got %q, %v, after showing %q", line, err, shown.String())
	}
}

// TestPassphraseIsNotTyped cancels the program while it is prompting.
func TestPassphraseIsNotTyped(t *testing.T) {
	t.Parallel()
	typing, path := openTerminal(t)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := readPassphrase(ctx, path, false)
		done <- err
	}()
	awaitText(t, typing, new(bytes.Buffer), "Seal passphrase")
	if echoes(t, typing) {
		t.Error("the echo is on while the passphrase is typed")
	}
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) || !echoes(t, typing) {
		t.Errorf("got %v; the echo is on: %t", err, echoes(t, typing))
	}
}

func TestPassphraseComesThroughAPipe(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]string{
		"one line\nand another\n": "one line", "no end": "no end", "\n": "there is no passphrase", "": "there is no passphrase",
		strings.Repeat("x", maxPassphrase) + "\n":   strings.Repeat("x", maxPassphrase),
		strings.Repeat("x", maxPassphrase+1) + "\n": "the passphrase is longer than 1024 bytes",
	} {
		path := filepath.Join(t.TempDir(), "pipe")
		if err := syscall.Mkfifo(path, 0o600); err != nil {
			t.Fatal(err)
		}
		go func() { _ = os.WriteFile(path, []byte(content), 0) }() // the reader may close early
		text, err := readPassphrase(t.Context(), path, true)
		if got := string(text); got != want && (err == nil || err.Error() != want) {
			t.Errorf("%.20q: got %.20q, %v", content, got, err)
		}
	}
}
