package logincmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

var (
	sectionLine = regexp.MustCompile(`^\s*\[([^\]]*)\]`)
	settingLine = regexp.MustCompile(`^(\s*)([^\s#;=:]+)\s*[=:](.*)`)
	// written matches the settings that a login replaces, in both files.
	written = regexp.MustCompile(`^(endpoint_url|region|ca_bundle|aws_access_key_id|aws_secret_access_key|aws_session_token|aws_security_token|aws_account_id)$`)
	// conflicting matches those that it removes, because they would select other credentials or endpoints.
	conflicting = regexp.MustCompile(`^(role_arn|source_profile|credential_(source|process)|web_identity_token_file|sso_\w+|login_session|services|ignore_configured_endpoint_urls)$`)
)

// A sharedFile is AWS's config or credentials file. Editing one profile keeps all other bytes.
type sharedFile struct {
	path, section, newline string
	lines                  []line
}

type line struct {
	text         string
	ours, header bool   // in the profile; the start of a section
	name, value  string // a nested line has its parent's name and no value
	indent       string
}

// readProfile reads both files.
func readProfile(std *cli.Streams, name string) (settings, secrets *sharedFile, err error) {
	sections := []string{"profile " + name}
	if name == "default" {
		sections = []string{name, "profile default"}
	}
	settings, err = readSharedFile(cmp.Or(std.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename()), sections...)
	if err == nil {
		secrets, err = readSharedFile(cmp.Or(std.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename()), name)
	}
	if err == nil && followLinks(settings.path) == followLinks(secrets.path) {
		err = cli.Usagef("AWS's config and credentials files must be two files, but both are %s", settings.path)
	}
	return settings, secrets, err
}

func readSharedFile(path string, sections ...string) (*sharedFile, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, cli.Usagef("%s is not a regular file", path)
	}
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	text := string(data)
	if strings.HasPrefix(text, "\ufeff") || strings.Contains(text, "\x00") {
		return nil, cli.Usagef("%s has a byte-order mark or is in UTF-16, which AWS's tools cannot read: save it as plain UTF-8", path)
	}
	f := parseSharedFile(text, sections...)
	f.path, err = filepath.Abs(path)
	return f, err
}

// parseSharedFile finds the profile under any of the given section names. A new one gets the first.
func parseSharedFile(text string, sections ...string) *sharedFile {
	f := &sharedFile{section: sections[0], newline: "\n"}
	if strings.Contains(text, "\r\n") {
		f.newline = "\r\n"
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += f.newline
	}
	var parent line // the latest header or setting
	for text := range strings.Lines(text) {
		l := line{text: text, ours: parent.ours}
		header, setting := sectionLine.FindStringSubmatch(text), settingLine.FindStringSubmatch(text)
		switch {
		case header != nil:
			l.header, l.ours = true, slices.Contains(sections, strings.Join(strings.Fields(strings.ReplaceAll(header[1], `"`, "")), " "))
			parent = l
		case setting == nil:
		case parent.name != "" && len(setting[1]) > len(parent.indent):
			l.name = parent.name
		default:
			l.indent, l.name, l.value = setting[1], strings.ToLower(setting[2]), strings.TrimSpace(setting[3])
			parent = l
		}
		f.lines = append(f.lines, l)
	}
	return f
}

// get returns a setting of the profile.
func (f *sharedFile) get(name string) (value string) {
	for _, l := range f.lines {
		if l.ours && l.name == name {
			value = cmp.Or(l.value, value)
		}
	}
	return value
}

// with returns the file's text with these names and values in the profile. Empty values are omitted.
func (f *sharedFile) with(pairs ...string) []byte {
	lines := slices.DeleteFunc(slices.Clone(f.lines), func(l line) bool {
		return l.ours && (written.MatchString(l.name) || conflicting.MatchString(l.name))
	})
	if !slices.ContainsFunc(lines, func(l line) bool { return l.ours }) {
		if len(lines) > 0 {
			lines = append(lines, line{text: f.newline})
		}
		lines = append(lines, line{text: "[" + f.section + "]" + f.newline, ours: true, header: true})
	}
	var text []byte
	for i, l := range lines {
		text = append(text, l.text...)
		if !l.ours || !l.header {
			continue
		}
		indent := "" // that of the next setting, which would otherwise continue the last new one
		if next := slices.IndexFunc(lines[i+1:], func(l line) bool { return l.header || l.name != "" }); next >= 0 {
			indent = lines[i+1+next].indent
		}
		for pair := range slices.Chunk(pairs, 2) {
			if pair[1] != "" {
				text = fmt.Append(text, indent, pair[0], " = ", pair[1], f.newline)
			}
		}
	}
	return text
}

func followLinks(path string) string {
	target, _ := filepath.EvalSymlinks(path)
	return cmp.Or(target, path)
}

// replaceFile replaces a file atomically. It keeps its owner, and symbolic links to it.
func replaceFile(path string, data []byte, mode fs.FileMode) error {
	path = followLinks(path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := durable.Create(path)
	if err != nil {
		return err
	}
	defer f.Abort()
	if old, err := os.Stat(path); err == nil {
		owner := old.Sys().(*syscall.Stat_t)
		_ = os.Lchown(f.Name(), int(owner.Uid), int(owner.Gid)) // only root can give a file away
	}
	_, err = f.Write(data)
	if err := errors.Join(err, os.Chmod(f.Name(), mode)); err != nil {
		return err
	}
	return f.Commit()
}
