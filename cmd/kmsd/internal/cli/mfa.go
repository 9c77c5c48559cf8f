package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

var (
	errNoTerminal = errors.New("there is no terminal")
	errNoCode     = errors.New("the profile has mfa_serial: enter the device's six digits")
)

// MFAPrompt returns a function that asks for the code of an MFA device. It returns nil if standard input is
// reserved and there is no terminal.
func (s *Streams) MFAPrompt(ctx context.Context) func(device string) (string, error) {
	if s.inputReserved && !s.hasTerminal() {
		return nil
	}
	return func(device string) (string, error) {
		code, err := Interruptible(ctx, func() (string, error) { return s.askForCode(device) })
		if errors.Is(err, ErrInterrupted) {
			return "", err
		}
		if err != nil || len(code) != 6 || strings.Trim(code, "0123456789") != "" {
			return "", errNoCode
		}
		return code, nil
	}
}

// AwaitsCode reports whether the question for an MFA code is open. Progress lines would scroll it away.
func (s *Streams) AwaitsCode() bool { return len(s.asking) > 0 }

// askForCode reads standard input, into which a script may pipe the code. It asks on the terminal if standard
// input is reserved or has ended.
func (s *Streams) askForCode(device string) (string, error) {
	s.asking <- struct{}{} // the sessions of both sides can end at once
	defer func() { <-s.asking }()
	question := "MFA code for " + safetext.Line(device) + ": "
	if !s.inputReserved {
		code, err := ask(s.In, s.Err, question)
		if err == nil || s.Interactive() {
			return code, err
		}
		fmt.Fprintln(s.Err)
	}
	terminal, err := s.terminal()
	if err != nil {
		return "", err
	}
	defer terminal.Close()
	return ask(terminal, terminal, question)
}

// ask prints a question and reads one line. It reads nothing beyond it, because the next question may need that.
func ask(in io.Reader, out io.Writer, question string) (string, error) {
	if _, err := fmt.Fprint(out, question); err != nil {
		return "", err
	}
	var line []byte
	var next [1]byte
	for len(line) < maxAnswer && next[0] != '\n' {
		_, err := io.ReadFull(in, next[:])
		if err != nil && len(line) == 0 {
			return "", err
		}
		if err != nil {
			break
		}
		line = append(line, next[0])
	}
	return strings.TrimSpace(string(line)), nil
}

func (s *Streams) terminal() (io.ReadWriteCloser, error) {
	if s.openTerminal == nil {
		return nil, errNoTerminal
	}
	return s.openTerminal()
}

func (s *Streams) hasTerminal() bool {
	terminal, err := s.terminal()
	return err == nil && terminal.Close() == nil
}
