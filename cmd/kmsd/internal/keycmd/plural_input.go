package keycmd

import (
	"bufio"
	"bytes"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

const (
	maxInputLine = 1 << 20
	// maxInputLines ends an endless input, such as that of yes.
	maxInputLines = 10_000_000
)

var (
	// listedRow matches the header or a row of what kmsd key list prints into a pipe, and captures the key's ID.
	listedRow = lazyre.New(`^(?:KEY ID  +ALIASES|([0-9a-f-]{36}|mrk-[0-9a-f]{32})  +(?:-|\(denied\)|alias/\S+))  +\S`)
	keyName   = lazyre.New(`^(?:arn:aws:kms:[a-z0-9-]+:\d{12}:key/|(?:arn:aws:kms:[a-z0-9-]+:\d{12}:)?alias/)?[\w/-]{1,250}$`)
)

// readKeyNames reads one key on each line, or the table or JSON of kmsd key list. It returns IDs, aliases and ARNs.
// It reads to the end before any key changes, and holds only the names.
func readKeyNames(in io.Reader) (names []string, err error) {
	text := bufio.NewReaderSize(textfile.NewReader(in), maxInputLine)
	start, err := text.Peek(maxInputLine)
	switch {
	case err != nil && err != io.EOF:
	case textfile.CheckEncoding(start) != nil:
		err = textfile.CheckEncoding(start)
	case bytes.HasPrefix(bytes.TrimSpace(start), []byte("{")):
		names, err = namesInJSON(text)
	default:
		names, err = namesInLines(text)
	}
	if err != nil {
		return nil, cli.Usagef("standard input: %w\nNothing was done", err)
	}
	return names, nil
}

func namesInJSON(in io.Reader) (names []string, err error) {
	var list struct {
		Keys []keyReference `json:"keys"`
	}
	err = json.UnmarshalRead(in, &list)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, errors.New("the JSON is cut off")
	}
	errOther := errors.New("the JSON is not one output of kmsd key list --json or kmsd key disable --json")
	if err != nil || list.Keys == nil {
		return nil, errOther
	}
	for _, k := range list.Keys {
		if !keyName.MatchString(k.ARN) {
			return nil, errOther
		}
		names = append(names, kmsclient.KeyID(k.ARN))
	}
	return names, nil
}

func namesInLines(in *bufio.Reader) (names []string, err error) {
	for number := 1; number <= maxInputLines; number++ {
		line, readErr := in.ReadSlice('\n')
		if readErr != nil && readErr != io.EOF {
			return nil, fmt.Errorf("line %d: %w", number, readErr)
		}
		name, err := nameInLine(strings.TrimSpace(string(line)), readErr == nil)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		if name != "" {
			names = append(names, strings.Clone(kmsclient.KeyID(name)))
		}
		if readErr != nil {
			return names, nil
		}
	}
	return nil, fmt.Errorf("it has more than %d lines", maxInputLines)
}

// nameInLine returns "" for a line without a key. A line without an end must be a whole ID or key ARN, because the
// start of a name can be the name of another key.
func nameInLine(line string, ended bool) (string, error) {
	if strings.Contains(line, "\r") {
		return "", errors.New("it has a carriage return: save the file with LF or CRLF")
	}
	if line == "" || textfile.IsComment(line) {
		return "", nil
	}
	name, _, _ := strings.Cut(line, " #")
	name = strings.TrimSpace(name)
	_, id, _ := strings.Cut(name, ":key/")
	if !ended && !awstypes.ValidKeyID(name) && !awstypes.ValidKeyID(id) {
		return "", errors.New("it does not end with a newline, so the input may be cut off")
	}
	if row := listedRow.FindStringSubmatch(line); row != nil {
		return row[1], nil
	}
	if keyName.MatchString(name) {
		return name, nil
	}
	if i := strings.IndexFunc(name, func(r rune) bool { return r <= ' ' || r > unicode.MaxASCII }); i >= 0 {
		return "", errors.New(textfile.Unexpected(name, i) + ": write one name, ID or ARN on each line")
	}
	return "", errors.New("it is not the name, ID or ARN of a key")
}
