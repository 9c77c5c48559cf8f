package kmsclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"
)

// ProfileFiles are the paths of AWS's shared files. An empty path stands for an empty file.
type ProfileFiles struct{ Config, Credentials string }

// FindProfileFiles returns the files that the environment selects.
func FindProfileFiles(getenv func(string) string) ProfileFiles {
	defaults := ProfileFiles{config.DefaultSharedConfigFilename(), config.DefaultSharedCredentialsFilename()}
	if home := getenv(HomeVariable); home != "" {
		defaults = ProfileFiles{filepath.Join(home, ".aws", "config"), filepath.Join(home, ".aws", "credentials")}
	}
	return ProfileFiles{
		Config:      cmp.Or(getenv("AWS_CONFIG_FILE"), defaults.Config),
		Credentials: cmp.Or(getenv("AWS_SHARED_CREDENTIALS_FILE"), defaults.Credentials),
	}
}

// Read returns a profile as every client sees it, through the SDK. An absent profile is empty.
func (f ProfileFiles) Read(ctx context.Context, name string) (config.SharedConfig, error) {
	for _, quoted := range quotedNames(name) {
		if _, exists, _ := f.load(ctx, quoted); exists {
			return config.SharedConfig{}, f.quotedNameError(quoted)
		}
	}
	profile, _, err := f.load(ctx, name)
	return profile, err
}

func (f ProfileFiles) load(ctx context.Context, name string) (profile config.SharedConfig, exists bool, err error) {
	if err := checkLengths(f.Config, f.Credentials); err != nil {
		return profile, false, err
	}
	profile, err = config.LoadSharedConfigProfile(ctx, name, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{f.Config}
		o.CredentialsFiles = []string{f.Credentials}
	})
	if absent, ok := errors.AsType[config.SharedConfigProfileNotExistError](err); ok && absent.Profile == name {
		return profile, false, nil
	}
	_, unreadable := errors.AsType[config.SharedConfigLoadError](err)
	return profile, !unreadable, err
}

// checkProfileWithSpaces refuses a profile whose name the AWS CLI has quoted in the config file, if its
// settings there matter. The SDK would use its access key without them.
func checkProfileWithSpaces(ctx context.Context, o Options) error {
	name := selectedProfile(o.Profile, o.Getenv)
	if !strings.ContainsAny(name, " \t") {
		return nil
	}
	files := FindProfileFiles(o.Getenv)
	for _, quoted := range quotedNames(name) {
		if ignored, exists, err := files.load(ctx, quoted); exists && (err != nil || changesTarget(ignored, o)) {
			return files.quotedNameError(quoted)
		}
	}
	return nil
}

// changesTarget reports whether a profile has a role, or a Region or endpoint that nothing overrides.
func changesTarget(profile config.SharedConfig, o Options) bool {
	regionGiven := cmp.Or(o.Region, o.Getenv("AWS_REGION"), o.Getenv("AWS_DEFAULT_REGION")) != ""
	endpointGiven := len(o.Endpoints) > 0 || cmp.Or(o.Getenv("AWS_ENDPOINT_URL"), o.Getenv("AWS_ENDPOINT_URL_KMS")) != ""
	hasRegion := profile.Region != "" && profile.Region != DefaultRegion
	hasEndpoint := profile.BaseEndpoint != "" || profile.ServicesSectionName != ""
	return profile.RoleARN != "" || hasRegion && !regionGiven || hasEndpoint && !endpointGiven
}

func quotedNames(name string) []string { return []string{`'` + name + `'`, `"` + name + `"`} }

func (f ProfileFiles) quotedNameError(quoted string) error {
	return fmt.Errorf("%s has a quoted profile name, %s, which AWS's SDK for Go does not read: "+
		"write the name without quotes and spaces, there and in %s", f.Config, quoted, f.Credentials)
}
