package kmipcmd

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

//go:embed products.txt
var kmipProducts string

// kmipSettings are the values in a product's settings.
type kmipSettings struct {
	Name, Group, Host, Port, Dir string
	// CAFile is the file in Dir that verifies the server.
	CAFile string
}

// replacer fills in placeholders such as {Host} and {Host:json}. Executing a text/template instead would
// stop the linker from removing unused methods.
func (s kmipSettings) replacer() *strings.Replacer {
	var pairs []string
	for name, value := range map[string]string{
		"Name": s.Name, "Group": s.Group, "Host": s.Host, "Port": s.Port, "Address": net.JoinHostPort(s.Host, s.Port),
		"CA": filepath.Join(s.Dir, s.CAFile), "Cert": filepath.Join(s.Dir, kmipCertFile),
		"Key": filepath.Join(s.Dir, kmipKeyFile), "Both": filepath.Join(s.Dir, kmipBothFile),
	} {
		quoted, _ := json.Marshal(value) // a string can always be encoded
		pairs = append(pairs, "{"+name+"}", value, "{"+name+":json}", string(quoted),
			"{"+name+":sql}", "'"+strings.ReplaceAll(value, "'", "''")+"'",
			"{"+name+":shell}", safetext.ShellQuote(value))
	}
	return strings.NewReplacer(pairs...)
}

func (s kmipSettings) print(std *cli.Streams, product string) error {
	_, section, _ := strings.Cut(kmipProducts, "\n== "+product+"\n")
	section, _, _ = strings.Cut(section, "\n== ")
	replacer := s.replacer()
	for line := range strings.Lines(section) {
		line = replacer.Replace(strings.TrimSuffix(line, "\n"))
		if remark, ok := strings.CutPrefix(line, "## "); ok {
			remarkf(std, "%s", remark)
		} else if err := std.Printf("%s\n", line); err != nil {
			return err
		}
	}
	return nil
}

// remarkf prints a line on standard error, where it may be lost like a log line.
func remarkf(std *cli.Streams, format string, args ...any) {
	_, _ = fmt.Fprintln(std.Err, safetext.Line(fmt.Sprintf(format, args...)))
}
