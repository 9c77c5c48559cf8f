package cli

import (
	"bytes"
	"encoding/json"

	"github.com/kmsd/kmsd/wire"
)

// Format is embedded by the commands that print data.
type Format struct {
	JSON bool `help:"Print JSON."`
}

// Report prints v with --json, and otherwise one line.
func (f *Format) Report(std *Streams, v any, format string, args ...any) error {
	if f.JSON {
		return std.JSON(v)
	}
	return std.Printf(format+"\n", args...)
}

// List prints v with --json, and otherwise a table.
func (f *Format) List(std *Streams, v any, rows [][]string) error {
	if f.JSON {
		return std.JSON(v)
	}
	return std.Table(rows...)
}

// PrintValue prints a command's only result: as a line, or as a JSON object with one member.
func (f *Format) PrintValue(std *Streams, member, value string) error {
	if f.JSON {
		return std.JSON(map[string]string{member: value})
	}
	return std.Printf("%s\n", value)
}

// Answer prints a response as JSON.
func (f *Format) Answer(std *Streams, r wire.Response) error {
	var b bytes.Buffer
	if err := json.Indent(&b, r.AppendJSON(nil), "", "  "); err != nil {
		return err
	}
	b.WriteByte('\n')
	_, err := std.Out.Write(b.Bytes())
	return err
}

// Done reports success: it prints the response with --json, and the lines otherwise.
func (f *Format) Done(std *Streams, r wire.Response, lines ...string) error {
	if f.JSON {
		return f.Answer(std, r)
	}
	for _, line := range lines {
		if err := std.Printf("%s\n", line); err != nil {
			return err
		}
	}
	return nil
}
