package luks

import (
	"fmt"
	"path"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

const maxCrypttab = 1 << 20

// An Entry is a line of crypttab.
type Entry struct {
	Name string
	// Header is the path of the LUKS header: the device, or the value of the option header.
	Header  string
	KeyFile string
	Options string
}

// readCrypttab reads a crypttab file.
func readCrypttab(file string) ([]Entry, error) {
	text, err := bounded.ReadFile(file, maxCrypttab)
	if err != nil {
		return nil, err
	}
	return parseCrypttab(string(text)), nil
}

// parseCrypttab reads lines as systemd-cryptsetup-generator does. In particular, it skips lines with
// fewer than two fields, and ignores fields after the fourth.
func parseCrypttab(text string) []Entry {
	var entries []Entry
	for line := range strings.Lines(text) {
		fields := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n\v\f", r) })
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		fields = append(fields, "", "")
		e := Entry{Name: unescape(fields[0]), Header: DevicePath(fields[1]), KeyFile: unescape(fields[2]), Options: fields[3]}
		if e.Header == fields[1] {
			e.Header = unescape(e.Header)
		}
		for _, option := range optionPattern.FindAllString(fields[3], -1) {
			if value, ok := strings.CutPrefix(option, "header="); ok && value != "" {
				e.Header = headerPath(fields[0], value)
			}
		}
		entries = append(entries, e)
	}
	return entries
}

// optionPattern matches one of the comma-separated options. A backslash escapes a comma.
var optionPattern = lazyre.New(`(?:\\.|[^,])+`)

// headerPath resolves header=PATH and header=PATH:DEVICE. systemd mounts such a device while it
// opens the volume.
func headerPath(volume, value string) string {
	if i := strings.LastIndexByte(value, ':'); i >= 0 && path.IsAbs(DevicePath(value[i+1:])) {
		return path.Join("/run/systemd/cryptsetup", "headerdev-"+volume, unescape(value[:i]))
	}
	return unescape(value)
}

var escapePattern = lazyre.New(`\\([0-3][0-7]{2}|x[0-9a-fA-F]{2}|[\\,s])`)

// unescape replaces escapes such as \040 and \x20.
func unescape(field string) string {
	return escapePattern.ReplaceAllStringFunc(field, func(escape string) string {
		if escape == `\s` {
			return " "
		}
		if b, _, _, err := strconv.UnquoteChar(escape, 0); err == nil {
			return string([]byte{byte(b)})
		}
		return escape[1:]
	})
}

// DevicePath returns udev's link for UUID=, PARTUUID=, LABEL= and PARTLABEL=. It returns anything
// else unchanged.
func DevicePath(device string) string {
	tag, value, found := strings.Cut(device, "=")
	if !found || tag != "UUID" && tag != "PARTUUID" && tag != "LABEL" && tag != "PARTLABEL" {
		return device
	}
	if n := len(value); n >= 2 && value[0] == value[n-1] && (value[0] == '"' || value[0] == '\'') {
		value = value[1 : n-1]
	}
	return "/dev/disk/by-" + strings.ToLower(tag) + "/" + udevEncode(value)
}

// udevEncode escapes the bytes that udev does not allow in the name of a link.
func udevEncode(value string) string {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789#+-.:=@_"
	var name strings.Builder
	for value != "" {
		r, size := utf8.DecodeRuneInString(value)
		if size > 1 || strings.ContainsRune(allowed, r) {
			name.WriteString(value[:size])
		} else {
			fmt.Fprintf(&name, `\x%02x`, value[0])
		}
		value = value[size:]
	}
	return name.String()
}
