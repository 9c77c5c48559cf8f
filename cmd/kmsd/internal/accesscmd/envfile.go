package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

const maxEnvFile = 1 << 20

// EnvFileFlag sends an application's variables to a file.
type EnvFileFlag struct {
	EnvFile *string `placeholder:"FILE" help:"Write the variables to this private file for systemd, Docker or kubectl, instead of printing them. In an existing file, only the credential is replaced."`
}

// An envFile replaces the file of --env-file once it is written.
type envFile struct {
	path string
	envLines
	next *durable.File
	// wasPublic is set if other users had access to the file.
	wasPublic bool
	// isForeign is set if another user owns the file.
	isForeign bool
	// caWarnings are the result of checkKeptCAs.
	caWarnings []string
	// oldKeys has the IDs of the application's earlier access keys, deleted or not.
	oldKeys []string
	// written has the new file's lines.
	written envLines
}

// openEnvFile checks the file of --env-file and prepares its replacement, before the command changes anything. It
// returns nil if path is nil; kind is the application's, and formerKeys are its deleted access keys.
func (s *session) openEnvFile(ctx context.Context, path *string, app, kind string, formerKeys ...string) (*envFile, error) {
	if path == nil {
		return nil, nil
	}
	if *path == "" || *path == "-" {
		return nil, cli.Usagef("--env-file needs a file name: to print the variables, leave it out")
	}
	f := &envFile{path: *path, oldKeys: formerKeys}
	old, err := f.read()
	if err == nil && kind == user {
		err = f.checkNoRole()
	}
	if err != nil {
		return nil, cli.Usagef("--env-file %s: %w\nNothing was changed. Correct that, or name another file", *path, err)
	}
	connection, err := s.connectionVariables()
	if err != nil {
		return nil, err
	}
	if _, err := f.with(nil, connection); err != nil {
		return nil, err
	}
	if err := f.checkKeyOwner(ctx, s, app); err != nil {
		return nil, err
	}
	f.caWarnings = f.checkKeptCAs(ctx, s, connection)
	f.next, err = durable.Create(*path)
	if err != nil {
		return nil, cli.Usagef("--env-file %s: %w\nNothing was changed. Name a file in a directory that you can write to", *path, err)
	}
	if err := f.inherit(old); err != nil {
		f.close()
		return nil, cli.Usagef("--env-file %s: %w\nNothing was changed", *path, err)
	}
	return f, nil
}

// read parses the existing file, and returns its attributes. It returns nil if there is none.
func (f *envFile) read() (fs.FileInfo, error) {
	errSpecial := errors.New("it is a link, a directory or a special file")
	file, err := os.OpenFile(f.path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, unix.ELOOP):
		return nil, errSpecial
	case err != nil:
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Sys().(*syscall.Stat_t).Nlink > 1 {
		return nil, errSpecial
	}
	if size, _ := unix.Fgetxattr(int(file.Fd()), "system.posix_acl_access", nil); size > 0 {
		return nil, errors.New("it has an access control list, which would be lost")
	}
	text, err := bounded.ReadAll(file, maxEnvFile)
	if err != nil {
		return nil, err
	}
	f.envLines, err = parseEnvLines(string(text))
	return info, err
}

// inherit gives the new file the old one's owner, group and mode, without access for others. old may be nil.
func (f *envFile) inherit(old fs.FileInfo) error {
	if old == nil {
		return nil
	}
	owner := old.Sys().(*syscall.Stat_t)
	dir, err := os.Stat(filepath.Dir(f.path))
	if err != nil {
		return err
	}
	f.isForeign = int(owner.Uid) != os.Geteuid()
	if f.isForeign && dir.Mode()&0o002 != 0 {
		return errors.New("it belongs to another user, and anyone could have put it into that directory")
	}
	f.wasPublic = old.Mode()&0o007 != 0
	if err := f.next.SetAccess(int(owner.Uid), int(owner.Gid), old.Mode().Perm()&^0o007); err != nil {
		return fmt.Errorf("only its owner in its group, or root, can keep its owner and group: %w", err)
	}
	return nil
}

// checkKeyOwner refuses a file whose access key may be someone else's, because that key would be lost. An unknown key
// may work in another account or at AWS, so it passes only if it is among oldKeys.
func (f *envFile) checkKeyOwner(ctx context.Context, s *session, app string) error {
	id := f.value(accessKeyID)
	if id == "" && f.value(secretAccessKey) == "" {
		return nil
	}
	var owner struct{ UserName string }
	err := s.Call(ctx, "iam:GetAccessKeyLastUsed", input{"AccessKeyId": id}, &owner)
	if err != nil && kmsclient.OutcomeOf(err) != kmsclient.Refused {
		return err
	}
	isFormer := err != nil && id != "" && slices.Contains(f.oldKeys, id)
	if !isFormer && !strings.EqualFold(owner.UserName, app) {
		return cli.Usagef("--env-file %s: it has an outdated access key, or someone else's access key, which would be lost\n"+
			"Nothing was changed. Name another file, or remove that key from this one if it is no longer needed", f.path)
	}
	return nil
}

// write puts a credential into the file, and the connection's variables if it has no endpoint.
func (f *envFile) write(s *session, credential, connection map[string]string) (err error) {
	f.written, err = f.with(credential, connection)
	if err != nil {
		return err
	}
	if _, err := f.next.Write([]byte(strings.Join(f.written, ""))); err != nil {
		return err
	}
	if err := f.next.Commit(); err != nil {
		return err
	}
	s.note("Wrote the variables to %s.", f.path)
	for _, warning := range f.warnings(credential, connection) {
		s.note("Warning: %s.", warning)
	}
	if ca := connection[caBundle]; f.isForeign && ca != "" && !f.has(caBundle) && f.needsConnection(connection) {
		s.note("It names %s as the CA certificate. If the file's owner cannot read that, copy it and edit the lines that name it.", ca)
	}
	if f.wasPublic {
		s.note("Removed the access that all other users had to it. If the application is one of them, give it the file's owner or group.")
	}
	return nil
}

// close discards a file that was not written. f may be nil.
func (f *envFile) close() {
	if f != nil {
		f.next.Abort()
	}
}
