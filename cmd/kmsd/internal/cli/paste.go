package cli

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"time"
	"unicode/utf8"

	"golang.org/x/term"
)

// The keys that a terminal in raw mode no longer handles itself.
const (
	ctrlC     = 0x03
	ctrlD     = 0x04
	ctrlU     = 0x15
	ctrlW     = 0x17
	backspace = 0x7f
)

// pastePause is the time without input after which a paste counts as complete.
const pastePause = 200 * time.Millisecond

// PromptPasted asks without echo for a typed line, or a paste of any number of lines. It passes the entry to next,
// which returns a further question or "". Echo stays off in between. Standard input must be a terminal.
func (s *Streams) PromptPasted(ctx context.Context, question string, next func(entry string) string) error {
	terminal := int(s.In.(*os.File).Fd())
	state, err := makeRaw(terminal)
	if err != nil {
		return err
	}
	defer term.Restore(terminal, state)
	for question != "" {
		fmt.Fprint(s.Err, question)
		entry, err := readEntry(ctx, terminal)
		fmt.Fprint(s.RawErr, "\r\n")
		if err != nil {
			return err
		}
		question = next(string(entry))
	}
	return nil
}

// readEntry reads until a line has ended and the input pauses.
func readEntry(ctx context.Context, terminal int) (entry []byte, err error) {
	for !bytes.ContainsRune(entry, '\n') {
		keys, err := readUntilPause(terminal)
		if err != nil || ctx.Err() != nil || bytes.ContainsRune(keys, ctrlC) {
			return nil, ErrInterrupted
		}
		for _, key := range keys {
			entry = applyKey(entry, key)
		}
	}
	return entry, nil
}

// applyKey edits an entry's last line.
func applyKey(entry []byte, key byte) []byte {
	lineStart := bytes.LastIndexByte(entry, '\n') + 1
	switch key {
	case '\r', ctrlD:
		return append(entry, '\n')
	case ctrlU, ctrlW:
		return entry[:lineStart]
	case backspace, '\b':
		_, size := utf8.DecodeLastRune(entry[lineStart:])
		return entry[:len(entry)-size]
	}
	return append(entry, key)
}

// DiscardPasted reads the rest of a paste, which the shell would otherwise run and keep in its history.
// Standard input must be a terminal.
func (s *Streams) DiscardPasted(ctx context.Context) {
	if ctx.Err() != nil {
		return // an abandoned prompt is still reading, and could take the input that this would wait for
	}
	terminal := int(s.In.(*os.File).Fd())
	state, err := makeRaw(terminal)
	if err != nil {
		return
	}
	defer term.Restore(terminal, state)
	rest, _ := readUntilPause(terminal) // a closed terminal leaves nothing for the shell
	clear(rest)
}
