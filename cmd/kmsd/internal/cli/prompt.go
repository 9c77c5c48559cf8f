package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// Interactive reports whether standard input is a terminal.
func (s *Streams) Interactive() bool {
	f, ok := s.In.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Attended reports whether somebody would see a question and can answer it. A script that was started
// from a terminal has its standard input, but often captures standard error.
func (s *Streams) Attended() bool { return s.Interactive() && s.ErrOnTerminal() }

// maxAnswer is the most bytes that are read for an answer. A terminal's line has no more.
const maxAnswer = 4096

// Prompt asks for a line. The end of the input is an empty answer.
func (s *Streams) Prompt(ctx context.Context, question string) (string, error) {
	if _, err := fmt.Fprint(s.Err, question); err != nil {
		return "", err
	}
	in := bufio.NewReader(io.MultiReader(strings.NewReader(s.laterAnswers), io.LimitReader(s.In, maxAnswer)))
	text, err := Interruptible(ctx, func() (string, error) {
		line, _ := in.ReadString('\n')
		rest, _ := in.Peek(in.Buffered())
		return line + string(rest), nil
	})
	answer, rest, _ := strings.Cut(text, "\n")
	s.laterAnswers = rest
	return strings.TrimSpace(answer), err
}

// PromptHidden asks for a line without echo. Standard input must be a terminal.
func (s *Streams) PromptHidden(ctx context.Context, question string) ([]byte, error) {
	terminal := int(s.In.(*os.File).Fd())
	state, err := term.GetState(terminal)
	if err != nil {
		return nil, err
	}
	defer term.Restore(terminal, state) // an interrupted read leaves echo off
	fmt.Fprint(s.Err, question)
	defer fmt.Fprintln(s.Err)
	return Interruptible(ctx, func() ([]byte, error) { return readHiddenLine(s.In.(*os.File)) })
}

// ErrInterrupted is the error of an abandoned read or write.
var ErrInterrupted = errors.New("interrupted")

// Interruptible runs a function that may block on a pipe or a terminal. If ctx is canceled, it
// abandons the function, so that the command can clean up and exit.
func Interruptible[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := f()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ErrInterrupted
	}
}
