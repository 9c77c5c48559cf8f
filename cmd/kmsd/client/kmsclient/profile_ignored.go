package kmsclient

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// whyAbsent says why the SDK has not found a profile, or else where it has looked.
func (f ProfileFiles) whyAbsent(name string) string {
	return cmp.Or(f.whyIgnored(name), "It is in neither "+describeFile(f.Config)+" nor "+describeFile(f.Credentials)+".")
}

// shownPath returns a path for a message, unless it looks like a file's contents, which may be secret.
func shownPath(path string) string {
	switch {
	case strings.HasPrefix(path, "eyJ"): // the start of every JWT
		return "a setting that has a token instead of a path"
	case strings.ContainsAny(path, "\r\n"):
		return "a setting that has several lines instead of a path"
	case isEncodedText(path):
		return "a setting that has a file in base64 instead of a path"
	}
	return path
}

// isEncodedText reports whether a value is lines of text in base64, as CI systems often store a file.
func isEncodedText(value string) bool {
	text, err := base64.StdEncoding.DecodeString(value)
	return err == nil && utf8.Valid(text) && bytes.ContainsRune(text, '\n')
}

// describeFile returns a path, with the reason if the SDK gets nothing from it.
func describeFile(path string) string {
	if shown := shownPath(path); shown != path {
		return shown
	}
	text, err := readAgain(path)
	if unreadable, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Sprintf("%s (%v)", path, unreadable.Err)
	}
	if err == nil && len(text) == 0 {
		return path + " (empty)"
	}
	return path
}

// readAgain reads a file after the SDK. It refuses a pipe or a device, where it might wait forever.
func readAgain(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeDevice) != 0 {
		return nil, errors.ErrUnsupported
	}
	return bounded.ReadFile(path, bounded.DefaultLimit)
}

// whyIgnored names a mistake for which the SDK silently ignores a profile's section or access key. It returns ""
// if it finds none. It never quotes the files, which hold secrets.
func (f ProfileFiles) whyIgnored(name string) string {
	prefixed := "profile " + name
	if name == "default" {
		return cmp.Or(findMistake(f.Credentials, name, prefixed), findMistake(f.Config, name, prefixed))
	}
	return cmp.Or(findMistake(f.Credentials, name, prefixed), findMistake(f.Config, prefixed, name))
}

// findMistake examines one file, where the profile's heading should be right, but may be wrong.
func findMistake(path, right, wrong string) string {
	data, _ := readAgain(path)
	text := textfile.Decode(data)
	withLF := strings.ReplaceAll(text, "\r", "\n")
	body, visible := section(string(data), right)
	_, decoded := section(text, right)
	_, written := section(withLF, right)
	_, misnamed := section(withLF, wrong)
	const unread = ", which AWS's SDK for Go does not read: save it "
	switch {
	case visible:
		return findEmptyKey(body, strings.TrimPrefix(right, "profile "), path)
	case written && bytes.IndexByte(data, 0) >= 0, textfile.CheckEncoding(data) != nil:
		return path + " is in UTF-16" + unread + "as UTF-8 without a byte-order mark."
	case decoded:
		return path + " begins with a byte-order mark" + unread + "as UTF-8 without one."
	case written:
		return path + " has CR line ends" + unread + "with LF or CRLF."
	case misnamed:
		return fmt.Sprintf("In %s, write [%s] instead of [%s].", path, safetext.Line(right), safetext.Line(wrong))
	}
	return ""
}

// section returns the lines between a heading and the next.
func section(text, heading string) (body string, found bool) {
	name := strings.ReplaceAll(regexp.QuoteMeta(strings.ToValidUTF8(heading, "?")), " ", `[ \t]+`)
	at := regexp.MustCompile(`(?m)^[ \t]*\[[ \t]*` + name + `[ \t]*\][ \t]*([#;][^\r\n]*)?\r?$`).FindStringIndex(text)
	if at == nil {
		return "", false
	}
	body, _, _ = strings.Cut(text[at[1]:], "\n[")
	return body, true
}

func findEmptyKey(body, profile, path string) string {
	empty := regexp.MustCompile(`(?mi)^(aws_access_key_id|aws_secret_access_key)[ \t]*[=:][ \t]*(""|'')?([ \t]+[#;].*|[ \t\r]*)$`)
	match := empty.FindStringSubmatch(body)
	if match == nil {
		return ""
	}
	return fmt.Sprintf("%s in the profile %s is empty in %s.", match[1], safetext.ShellWord(profile), path)
}
