package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
)

// A User is the user that the service runs as.
type User struct {
	Name     string
	uid, gid int
	groups   []int
	home     string
}

// EnsureUser returns a user, and creates it as a system user if it is missing. Only root can name
// another user than itself.
func (h Host) EnsureUser(ctx context.Context, name, home string) (*User, error) {
	found, err := user.Lookup(name)
	if _, missing := errors.AsType[user.UnknownUserError](err); missing && os.Geteuid() == 0 {
		_, err = h.run(ctx, nil, "useradd", "--system", "--user-group", "--home-dir", home, "--no-create-home", "--shell", "/usr/sbin/nologin", name)
		if err != nil {
			return nil, fmt.Errorf("creating the user %s: %w", name, err)
		}
		found, err = user.Lookup(name)
	}
	if os.Geteuid() != 0 && (err != nil || found.Uid != strconv.Itoa(os.Geteuid())) {
		return nil, fmt.Errorf("only root can set up a node for the user %s: use sudo", name)
	}
	if err != nil {
		return nil, err
	}
	return newUser(found)
}

func newUser(found *user.User) (*User, error) {
	groups, err := found.GroupIds()
	if err != nil {
		return nil, err
	}
	var ids []int
	for _, text := range append([]string{found.Uid, found.Gid}, groups...) {
		id, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return &User{Name: found.Username, uid: ids[0], gid: ids[1], groups: ids[2:], home: found.HomeDir}, nil
}

// Do runs f while the whole process has the user's identity, so that the user owns the files that f
// creates, and f can read only what the service will be able to read.
func (u *User) Do(f func() error) error {
	restore, err := u.enter()
	if err != nil {
		return err
	}
	err = f()
	return errors.Join(err, restore())
}

func (u *User) isCurrent() bool { return u.uid == os.Geteuid() }

func (u *User) enter() (restore func() error, err error) {
	if u.isCurrent() {
		return func() error { return nil }, nil
	}
	if restore, err = u.become(); err != nil {
		return nil, fmt.Errorf("switching to the user %s: %w", u.Name, err)
	}
	return restore, nil
}
