package machine

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/server/config"
)

// defaultUser is the user in the package's unit.
const defaultUser = "kmsd"

// A Service lets a command open the node's seals and buckets as the node's service does: as its user,
// with its home directory and with the variables of its EnvironmentFile.
//
// The process has those variables only together with that user, during Do. Root must never act on a file that
// the user may change, because such a file can name a program.
type Service struct {
	std        *cli.Streams
	configFile string
	role       Role
	user       *User // nil if the process stays as it is
	// file has the variables of the EnvironmentFile, unless fileErr says why not.
	file    variables
	fileErr error
	flaws   []string
	// callers are the variables with which the command was started, and own those that Do sets.
	callers, own variables
	// usesCallersCredentials is set if the caller's AWS credentials replace the service's.
	usesCallersCredentials bool
	// rootsPIN is set for an HSM whose PIN only root can read.
	rootsPIN  bool
	systemCAs *x509.CertPool // nil unless the service has other ones than the caller

	mu      sync.Mutex
	active  int          // the number of calls of Do that have not returned
	restore func() error // ends them
}

// FindService returns the service of the node in dataDir. configFile may be empty.
func FindService(std *cli.Streams, configFile, dataDir string, role Role) *Service {
	s := readService(std, configFile, role)
	s.user = s.findUser(dataDir)
	s.chooseVariables(false)
	return s
}

// findUser returns nil unless the caller is root, and the service has another user.
func (s *Service) findUser(dataDir string) *User {
	// The directory comes first, because its owner could replace the files in it.
	owner := cmp.Or(OwnerOf(dataDir), NodeOwner(dataDir), OwnerOf(s.file[awsConfigFile]), OwnerOf(s.file[awsCredentialsFile]))
	if owner != nil || os.Geteuid() != 0 || !s.HasFile() || Exists(cluster.NodeFile(dataDir)) {
		return owner
	}
	// The machine has no node yet, or its volume is not mounted.
	if account, err := user.Lookup(defaultUser); err == nil {
		owner, _ = newUser(account) // the same lookup has just succeeded
	}
	return owner
}

// Service returns the service that runs as u.
func (u *User) Service(std *cli.Streams, configFile string, role Role) *Service {
	s := readService(std, configFile, role)
	if !u.isCurrent() {
		s.user = u
	}
	s.chooseVariables(false)
	return s
}

// ForRestore returns the service with which to read the bucket that --from-backup names, which need not be the
// node's. Credentials that are passed by hand apply unless the EnvironmentFile has a key. If neither has any,
// root's own profiles do.
func (s *Service) ForRestore() *Service {
	reader := readService(s.std, s.configFile, s.role)
	reader.user = s.user
	reader.chooseVariables(true)
	return reader
}

func readService(std *cli.Streams, configFile string, role Role) *Service {
	s := &Service{std: std, configFile: configFile, role: role, callers: processVariables(), fileErr: fs.ErrNotExist}
	if configFile != "" {
		s.file, s.flaws, s.fileErr = readVariables(EnvironmentFile(configFile))
	}
	return s
}

// HasFile reports whether the EnvironmentFile was read.
func (s *Service) HasFile() bool { return s.fileErr == nil }

// Flaws describes the lines of the EnvironmentFile that systemd will not read as they are meant.
func (s *Service) Flaws() []string { return s.flaws }

// FileError returns an error if the EnvironmentFile exists, but could not be read.
func (s *Service) FileError() error {
	if errors.Is(s.fileErr, fs.ErrNotExist) {
		return nil
	}
	return s.fileErr
}

// Environment returns the environment in which a command opens the service's seals and buckets.
func (s *Service) Environment() *config.Environment {
	env := settings.Environment(s.std)
	env.Getenv, env.LoadAWSConfig, env.Service = s.getenv, s.loadAWSConfig, s
	return env
}

// EnvironmentFor is Environment with the systemd credentials of these seals. If one cannot be decrypted,
// it returns an error too, and the other seals can still be used.
func (s *Service) EnvironmentFor(ctx context.Context, seals ...string) (*config.Environment, error) {
	env := s.Environment()
	if s.configFile == "" {
		return env, nil
	}
	return env, NewHost(s.std.Getenv("PATH")).decryptCredentials(ctx, env, s.configFile, seals...)
}

// Apply gives cfg the environment for its seals, and for any further ones. It only warns of a credential
// that cannot be decrypted, because the command may need another seal, or none.
func (s *Service) Apply(ctx context.Context, cfg *config.Config, further ...string) {
	env, err := s.EnvironmentFor(ctx, append([]string{cfg.Seal, cfg.SealSpare}, further...)...)
	if err != nil {
		fmt.Fprintln(s.std.Err, "Warning:", CredentialError(err))
	}
	cfg.SetEnvironment(env)
}

// CredentialError adds the remedy to an error of EnvironmentFor.
func CredentialError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("systemd could not decrypt the seal's credential: %w. Run sudo kmsd setup --reseal", err)
}

func (s *Service) getenv(name string) string {
	if s.own[name] != s.callers[name] {
		return s.own[name]
	}
	return s.std.Getenv(name)
}

// Do implements config.Service. It changes the whole process until f returns. Calls may nest or overlap.
func (s *Service) Do(f func() error) error {
	if err := s.enter(); err != nil {
		return err
	}
	err := s.explain(f())
	if restoreErr := s.leave(); restoreErr != nil {
		return errors.Join(err, restoreErr)
	}
	return err
}

func (s *Service) enter() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active == 0 {
		s.restore, err = s.switchProcess()
	}
	if err == nil {
		s.active++
	}
	return err
}

func (s *Service) leave() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active--
	if s.active > 0 {
		return nil
	}
	return s.restore()
}

// switchProcess takes the user before the variables, and restore gives them up in the reverse order.
func (s *Service) switchProcess() (restore func() error, err error) {
	restoreUser := func() error { return nil }
	if s.user != nil {
		if restoreUser, err = s.user.enter(); err != nil {
			return nil, err
		}
	}
	restore = func() error { return errors.Join(s.own.replaceWith(s.callers), restoreUser()) }
	if err := s.callers.replaceWith(s.own); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", EnvironmentFile(s.configFile), err), restore())
	}
	return restore, nil
}

// ForPIN implements config.Service.
func (s *Service) ForPIN(path string) config.Service {
	if s.user == nil || s.user.WhyOnlyRoot(unix.R_OK, path) == nil {
		return s
	}
	root := readService(s.std, s.configFile, s.role)
	root.own = maps.Clone(s.callers)
	root.rootsPIN = true
	for name, value := range s.file {
		isUsersPath := func(part string) bool { return filepath.IsAbs(part) && s.user.controls(part) }
		if !slices.ContainsFunc(filepath.SplitList(value), isUsersPath) {
			root.own[name] = value
		}
	}
	return root
}
