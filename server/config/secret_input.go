package config

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/secretfile"
)

// maxPassphrase bounds the line that is read, in bytes.
const maxPassphrase = 1024

// maxSecretInput bounds all that is read, including skipped lines, in bytes.
const maxSecretInput = 256 << 10

// errNoSecret means that the input has ended. The kind of secret follows it in a message.
var errNoSecret = errors.New("there is no")

// A secretReader reads a one-line secret from a terminal, a pipe, a file descriptor or a file.
type secretReader struct {
	path      string
	stdin     io.Reader // used if path is empty; it is then not a terminal, and stays open
	what      string    // "passphrase"
	question  string    // the prompt on a terminal
	isNew     bool      // on a terminal, ask twice
	longLines bool      // a line may be longer than maxPassphrase
	size      int       // the bytes that count toward maxSecretInput so far
	// extract returns the secret in a line, or nothing if the line is to be skipped. If it is nil,
	// the first line is the secret.
	extract func(line []byte) []byte
	// hint is shown on a terminal after a line is skipped, if it is not empty. extract may set it.
	hint string
	// echo receives a function that turns the terminal's echo back on, once it has been turned off.
	echo chan func()
}

// readPassphrase reads a passphrase.
func readPassphrase(ctx context.Context, path string, isNew bool) ([]byte, error) {
	r := &secretReader{path: path, what: "passphrase", question: "Seal passphrase: ", isNew: isNew, echo: make(chan func(), 1)}
	return r.wait(ctx)
}

// AskSecret reads a one-line secret from stdin. A terminal shows the question and does not echo the
// answer. what names the secret in errors.
func AskSecret(ctx context.Context, stdin io.Reader, what, question string) (string, error) {
	r := &secretReader{stdin: stdin, what: what, question: question, extract: bytes.TrimSpace, echo: make(chan func(), 1)}
	if f, ok := stdin.(*os.File); ok && IsTerminal(f) {
		r.path = "/dev/tty"
	}
	text, err := r.wait(ctx)
	return string(text), err
}

// ReadLine reads the next line that is not blank, and leaves the rest of the input unread. what names
// the line in errors.
func ReadLine(ctx context.Context, from io.Reader, what string) (string, error) {
	text, err := (&secretReader{stdin: from, what: what, extract: bytes.TrimSpace}).wait(ctx)
	return string(text), err
}

// wait waits for the line until ctx is done. Errors never include any part of the line.
func (r *secretReader) wait(ctx context.Context) ([]byte, error) {
	type outcome struct {
		text []byte
		err  error
	}
	done := make(chan outcome, 1)
	go func() { // the read blocks on a pipe or a terminal and cannot be canceled
		text, err := r.read()
		done <- outcome{text, err}
	}()
	var out outcome
	select {
	case out = <-done:
	case <-ctx.Done():
		out.err = ctx.Err()
	}
	select {
	case restore := <-r.echo:
		restore()
	default:
	}
	return out.text, out.err
}

func (r *secretReader) read() ([]byte, error) {
	if r.path == "" {
		return r.readLine(r.stdin, io.Discard)
	}
	f, err := os.Open(r.path)
	if err != nil {
		return nil, err
	}
	fd := int(f.Fd())
	terminal, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil { // not a terminal
		defer f.Close()
		return r.readLine(f, io.Discard)
	}
	silent := *terminal
	silent.Lflag &^= unix.ECHO
	if err := unix.IoctlSetTermios(fd, setTermios, &silent); err != nil {
		return nil, fmt.Errorf("turning off the echo of %s: %w", r.path, err)
	}
	r.echo <- func() {
		_ = unix.IoctlSetTermios(int(f.Fd()), setTermios, terminal) // there is nothing else to try
		_ = f.Close()
	}
	text, err := r.ask(f, r.question)
	if err != nil || !r.isNew {
		return text, err
	}
	again, err := r.ask(f, "Enter it again: ")
	if err == nil && !bytes.Equal(text, again) {
		err = fmt.Errorf("the two %ss differ", r.what)
	}
	return text, err
}

// ask shows a question at the terminal and reads the answer.
func (r *secretReader) ask(from io.Reader, question string) ([]byte, error) {
	to, err := os.OpenFile(r.path, os.O_WRONLY|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, err
	}
	defer to.Close()
	if _, err := to.WriteString(question); err != nil {
		return nil, err
	}
	line, err := r.readLine(from, to)
	_, _ = to.WriteString("\n") // the typed newline was not echoed
	return line, err
}

// cleanPassphrase returns the passphrase in a line, regardless of the editor that saved the file:
// converted to UTF-8, without a byte order mark or a trailing carriage return.
func cleanPassphrase(line []byte) seal.Passphrase {
	whole := line
	if bytes.HasPrefix(line, []byte{0xfe, 0xff}) && len(line)%2 != 0 { // the first byte of a UTF-16BE newline
		whole = line[:len(line)-1]
	}
	text := []byte(strings.TrimSuffix(secretfile.Decode(whole), "\r"))
	if len(text) == 0 || bytes.Equal(text, line) {
		return seal.Passphrase{Text: line}
	}
	return seal.Passphrase{Text: text, Raw: line}
}

// readLine reads one byte at a time, so that the input after the line is left for the next reader.
func (r *secretReader) readLine(from io.Reader, prompts io.Writer) ([]byte, error) {
	line, b := make([]byte, 0, maxPassphrase), make([]byte, 1)
	for {
		n, err := from.Read(b)
		r.size += n
		switch {
		case r.size > maxSecretInput:
			return nil, fmt.Errorf("the input is longer than %d bytes: give only the %s", maxSecretInput, r.what)
		case n == 1 && b[0] == '\n', errors.Is(err, io.EOF):
			if r.extract != nil {
				line = r.extract(line)
			}
			if len(line) > 0 {
				return line, nil
			}
			if r.extract == nil || err != nil {
				return nil, fmt.Errorf("%w %s", errNoSecret, r.what)
			}
			_, _ = io.WriteString(prompts, r.hint) // reading does not depend on it
			r.hint = ""
		case err != nil:
			return nil, err
		case n == 1 && len(line) == maxPassphrase && !r.longLines:
			return nil, fmt.Errorf("the %s is longer than %d bytes", r.what, maxPassphrase)
		case n == 1:
			line = append(line, b[0])
		}
	}
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetTermios(int(f.Fd()), getTermios)
	return err == nil
}
