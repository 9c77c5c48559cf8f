package kmsclient

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/internal/sys/awsload"
	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// LoadConfig is like awsload.Load, but first refuses the files that the SDK would read until memory ends.
func LoadConfig(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	var chosen config.LoadOptions
	for _, option := range options {
		if err := option(&chosen); err != nil {
			return aws.Config{}, err
		}
	}
	files := FindProfileFiles(os.Getenv)
	profile := files.peek(ctx, selectedProfile(chosen.SharedConfigProfile, os.Getenv))
	err := checkLengths(files.Config, files.Credentials,
		cmp.Or(os.Getenv("AWS_CA_BUNDLE"), profile.CustomCABundle),
		os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), lastSource(&profile).WebIdentityTokenFile,
		os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"))
	if err != nil {
		return aws.Config{}, err
	}
	return awsload.Load(ctx, options...)
}

// selectedProfile returns the name of the profile that the SDK loads. option may be empty.
func selectedProfile(option string, getenv func(string) string) string {
	return cmp.Or(option, getenv("AWS_PROFILE"), getenv("AWS_DEFAULT_PROFILE"), "default")
}

// peek returns a profile that the SDK also loads, and leaves errors to it. The result is empty if a file is a
// pipe, which can be read only once.
func (f ProfileFiles) peek(ctx context.Context, name string) (profile config.SharedConfig) {
	if !isPipe(f.Config) && !isPipe(f.Credentials) {
		profile, _, _ = f.load(ctx, name)
	}
	return profile
}

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

// checkLengths returns an error for the first file that is too long. It leaves other errors to the SDK.
func checkLengths(paths ...string) error {
	for _, path := range paths {
		if isTooLong(path) {
			return fmt.Errorf("%s: %w", path, bounded.TooLongError{Limit: bounded.DefaultLimit})
		}
	}
	return nil
}

// isTooLong takes nothing from a pipe or a terminal.
func isTooLong(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	if info.Mode()&fs.ModeDevice == 0 {
		return info.Size() > bounded.DefaultLimit
	}
	device, err := os.Open(path)
	if err != nil {
		return false
	}
	defer device.Close()
	if _, err := device.Seek(0, io.SeekCurrent); err != nil { // a terminal
		return false
	}
	_, err = bounded.ReadAll(device, bounded.DefaultLimit)
	return bounded.IsTooLong(err)
}
