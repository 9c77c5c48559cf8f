package cli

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
