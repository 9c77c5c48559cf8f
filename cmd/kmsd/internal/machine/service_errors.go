package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/server/doctor"
)

// An explainedError is the failure of a seal or a bucket, with the origin of its variables.
type explainedError struct {
	error
	origin string
}

func (e explainedError) Error() string {
	return strings.TrimSuffix(e.error.Error(), ".") + ". " + e.origin
}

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
	ran := "This ran"
	if s.user != nil {
		ran += " as the user " + s.user.Name + ","
	}
	switch {
	case s.configFile == "":
		return ran + " without --config, so it needs the server's environment variables"
	case errors.Is(s.fileErr, fs.ErrPermission):
		return "This user cannot read the service's variables in " + path + ": run the command with sudo, as root"
	case s.FileError() != nil:
		return "The service's variables cannot be read: " + s.fileErr.Error()
	case s.rootsPIN:
		return "Only root can read the PIN, so this ran as root, without the variables in " + path + " that name the service's own files"
	case s.usesCallersCredentials:
		return ran + " with the AWS credentials that you passed. Without those, it uses the service's, as in " + path
	case !s.HasFile():
		return ran + " without " + path + ", where the variables for the seal and the buckets belong"
	case len(s.flaws) > 0:
		return "Note that " + s.flaws[0]
	}
	for _, name := range []string{awsConfigFile, awsCredentialsFile} { // the SDK skips them in silence
		file := s.file[name]
		if err := unix.Access(file, unix.R_OK); err != nil && file != "" {
			return fmt.Sprintf("%s with the variables in %s, but cannot read the %s %s: %v", ran, path, name, file, err)
		}
	}
	return ran + " with the variables in " + path
}
