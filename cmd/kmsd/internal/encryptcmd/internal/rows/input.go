package rows

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

const (
	// maxLine is the most bytes in a line, including its end.
	maxLine = 64 << 10
	// maxPreamble is the number of lines without any JSON object at which the input counts as another format.
	maxPreamble = 100
)

var (
	// errInput is wrapped by the errors after which no more lines can be read.
	errInput    = errors.New("reading the input")
	errLongLine = errors.New("it is longer than 64 KiB: export only the ID, the encrypted data key and its context, one row on each line")
)

// An input yields the rows of an export.
type input struct {
	reader  *bufio.Reader
	number  int  // of the last line read
	urlSafe bool // an earlier row had URL-safe base64

	preamble  int // the lines before the first JSON object, except blank ones
	sawObject bool
}

func newInput(r io.Reader) *input { return &input{reader: bufio.NewReaderSize(r, maxLine)} }

// next parses the next line that is not blank, or returns io.EOF.
func (in *input) next() (*row, error) {
	line, err := in.readLine()
	for err == nil && strings.TrimSpace(line) == "" {
		line, err = in.readLine()
	}
	if err != nil {
		return nil, err
	}
	r, err := parseRow(line)
	if in.isOtherFormat(line) {
		return nil, fmt.Errorf("%w: none of its first %d lines is a row: %w", errInput, maxPreamble, err)
	}
	if errors.Is(err, errURLSafe) {
		in.urlSafe = true
	}
	// One in a few hundred URL-safe rows is standard base64 by chance. Its application could not read the new one.
	if err == nil && in.urlSafe && r.encoding.maybeURLSafe {
		return nil, errURLSafe
	}
	return r, err
}

// isOtherFormat counts a line, and reports whether too many have come before the first JSON object.
func (in *input) isOtherFormat(line string) bool {
	if !in.sawObject {
		_, in.sawObject = jsonobject.Parse(line)
		in.preamble++
	}
	return !in.sawObject && in.preamble >= maxPreamble
}

// readLine returns a line without its end and its byte-order mark, which joined files have in the middle too.
func (in *input) readLine() (string, error) {
	in.number++
	data, err := in.reader.ReadSlice('\n')
	line := string(data)
	if in.number == 1 && strings.Contains(line[:min(len(line), 4)], "\x00") {
		return "", fmt.Errorf("%w: it is UTF-16 or binary, and must be UTF-8: to convert it, use iconv -f UTF-16 -t UTF-8", errInput)
	}
	tooLong := errors.Is(err, bufio.ErrBufferFull)
	for errors.Is(err, bufio.ErrBufferFull) {
		_, err = in.reader.ReadSlice('\n')
	}
	switch {
	case err != nil && err != io.EOF:
		return "", fmt.Errorf("%w: %w", errInput, err)
	case line == "":
		return "", io.EOF
	case tooLong:
		return "", errLongLine
	}
	return strings.TrimRight(strings.TrimLeft(line, "\ufeff"), "\r\n"), nil
}
