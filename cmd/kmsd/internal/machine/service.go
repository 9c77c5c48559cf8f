package machine

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/node/doctor"
)

// A Service lets a command open the node's seals and buckets as the node's service does: as its user,
// with its home directory and with the variables of its EnvironmentFile.
//
// The process has those variables only together with that user, during Do. Root must never act on them,
// because they can name a file that the user may change, and such a file can name a program.
type Service struct {
	std        *cli.Streams
	configFile string
	role       Role
	user       *User // nil if the process stays as it is
	// file has the variables of the EnvironmentFile, unless fileErr says why not.
	file    variables
	fileErr error
	// callers are the variables with which the command was started, and own those that Do sets.
	callers, own variables
	// usesCallersCredentials is set if the caller's AWS credentials replace the service's.
	usesCallersCredentials bool
	systemCAs              *x509.CertPool // nil unless the service has other ones than the caller

	mu      sync.Mutex
	active  int          // the number of calls of Do that have not returned
	restore func() error // ends them
}

// FindService returns the service of a node. configFile and dataDir may be empty.
func FindService(std *cli.Streams, configFile, dataDir string, role Role) *Service {
	s := readService(std, configFile, role)
	// The data directory comes first, because its owner could replace the files in it. An empty machine
	// may already have the service's AWS files.
	paths := []string{s.file[awsConfigFile], s.file[awsCredentialsFile]}
	if dataDir != "" {
		paths = append([]string{dataDir, cluster.NodeFile(dataDir)}, paths...)
	}
	for _, path := range paths {
		if s.user == nil {
			s.user = OwnerOf(path)
		}
	}
	s.chooseVariables(false)
	return s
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

// ForRestore returns the service with which to read the bucket that --from-backup names. If the service has
// no AWS credentials, that may be with root's own.
func (s *Service) ForRestore() *Service {
	reader := readService(s.std, s.configFile, s.role)
	reader.user = s.user
	reader.chooseVariables(true)
	return reader
}

func readService(std *cli.Streams, configFile string, role Role) *Service {
	s := &Service{std: std, configFile: configFile, role: role, callers: processVariables(), fileErr: fs.ErrNotExist}
	if configFile != "" {
		s.file, s.fileErr = readVariables(EnvironmentFile(configFile))
	}
	return s
}

// HasFile reports whether the EnvironmentFile was read.
func (s *Service) HasFile() bool { return s.fileErr == nil }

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

// IsRootsOwn implements config.Service.
func (s *Service) IsRootsOwn(path string) bool {
	return s.user != nil && !s.user.controls(path) && s.user.CheckAccess(unix.R_OK, path) != nil
}

// An explainedError is the failure of a seal or a bucket, with the origin of its variables.
type explainedError struct {
	error
	origin string
}

func (e explainedError) Error() string { return e.error.Error() + ". " + e.origin }

func (e explainedError) Unwrap() error { return e.error }

func (s *Service) explain(err error) error {
	_, isExplained := errors.AsType[explainedError](err)
	inPod := doctor.RunsIn(s.std.Getenv) == doctor.InPod // every command there has the node's variables
	if err == nil || isExplained || inPod || errors.Is(err, context.Canceled) {
		return err
	}
	return explainedError{err, s.describeOrigin()}
}

func (s *Service) describeOrigin() string {
	path := EnvironmentFile(s.configFile)
	switch {
	case s.configFile == "":
		return "This command needs the same environment variables as the server"
	case errors.Is(s.fileErr, fs.ErrPermission):
		return "This user cannot read the service's variables in " + path + ": run the command with sudo, as root"
	case s.FileError() != nil:
		return "The service's variables cannot be read: " + s.fileErr.Error()
	case s.usesCallersCredentials:
		return "Your own AWS credentials were used. Without them, the command uses the service's, with the variables in " + path
	case !s.HasFile():
		return "If the service needs variables for its seal or buckets, put them into " + path
	}
	return "The variables for the seal and the buckets come from " + path
}
