package logincmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

const (
	// signInLifetime is how long a refresh token is kept.
	signInLifetime = 12 * time.Hour
	// lockTimeout is below the minute that the SDK for Go gives a credential_process.
	lockTimeout  = 55 * time.Second
	lockInterval = 50 * time.Millisecond
)

// A signIn is what a login with --sso saves. It has no ID token.
type signIn struct {
	Cluster      cluster   `json:"cluster"`
	Provider     provider  `json:"provider"`
	Subject      string    `json:"subject"`
	Role         string    `json:"role"`
	Command      string    `json:"command"` // repeats the login
	Session      session   `json:"session"`
	RefreshToken string    `json:"refreshToken"`
	RefreshUntil time.Time `json:"refreshUntil"`
	LastFailure  time.Time `json:"lastFailure,omitzero"` // of a renewal
}

// A cache is the private directory with one profile's sign-in.
type cache struct{ dir string }

func cacheOf(std *cli.Streams, profile string) cache {
	return cache{kmsclient.FindProfileFiles(std.Getenv).LoginDir(profile)}
}

func (c cache) file() string { return filepath.Join(c.dir, kmsclient.SignInFile) }

func (c cache) read() (*signIn, error) {
	text, err := durable.ReadPrivate(c.file(), maxDocument)
	if err != nil {
		return nil, err
	}
	s := new(signIn)
	err = json.Unmarshal(text, s)
	if err != nil || len(s.Cluster.URLs) == 0 {
		return nil, fmt.Errorf("%s is damaged", c.file())
	}
	return s, nil
}

// write replaces the sign-in. The caller holds the lock.
func (c cache) write(s *signIn) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return replaceFile(c.file(), text, 0o600)
}

// roleFile holds the ARN of the profile's role, which outlasts a sign-in that is ended or damaged.
func (c cache) roleFile() string { return filepath.Join(c.dir, "role") }

// role returns the ARN of the profile's role, or "" if it has none.
func (c cache) role() string {
	if s, err := c.read(); err == nil {
		return s.Role
	}
	text, _ := bounded.ReadFile(c.roleFile(), bounded.DefaultLimit) // missing before the first sign-in
	return string(text)
}

func (c cache) writeRole(role string) error { return replaceFile(c.roleFile(), []byte(role), 0o600) }

// forgetRole is for a profile that now has an access key.
func (c cache) forgetRole() error {
	if err := os.Remove(c.roleFile()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// replace saves a new sign-in. It returns the previous one, or nil if that is missing or damaged.
func (c cache) replace(ctx context.Context, s *signIn) (previous *signIn, err error) {
	err = c.locked(ctx, func() error {
		previous, _ = c.read()
		if err := c.writeRole(s.Role); err != nil {
			return err
		}
		return c.write(s)
	})
	return previous, err
}

// update calls change and saves s, even if change fails. It does neither after a logout or another login.
func (c cache) update(ctx context.Context, s *signIn, change func() error) error {
	return c.locked(ctx, func() error {
		current, _ := c.read()
		if current == nil || current.Session.AccessKeyId != s.Session.AccessKeyId {
			return errors.New("another command has ended or replaced this login")
		}
		err := change()
		return errors.Join(err, c.write(s))
	})
}

// locked runs f while no other process changes the sign-in.
func (c cache) locked(ctx context.Context, f func() error) error {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	if err := os.Chmod(c.dir, 0o700); err != nil {
		return err
	}
	deadline := time.Now().Add(lockTimeout)
	lock, err := durable.LockDir(c.dir)
	for errors.Is(err, durable.ErrLocked) && ctx.Err() == nil && time.Now().Before(deadline) {
		time.Sleep(lockInterval)
		lock, err = durable.LockDir(c.dir)
	}
	if err != nil {
		return err
	}
	defer lock.Release()
	if err := durable.RemoveTemporary(c.dir); err != nil { // a killed process may have left a token there
		return err
	}
	return f()
}
