package machine

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ClusterIDFile returns the path of the file in which kmsd setup records that this machine has had a node.
// Without it, a lost or unmounted data volume would look like a new machine.
func ClusterIDFile(configFile string) string {
	return filepath.Join(filepath.Dir(configFile), "cluster-id")
}

// EnvironmentFile returns the path of the file that may hold the service's variables for the seal and
// the buckets.
func EnvironmentFile(configFile string) string {
	return filepath.Join(filepath.Dir(configFile), "seal.env")
}

// variables are environment variables, by name.
type variables map[string]string

func processVariables() variables {
	v := variables{}
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		v[name] = value
	}
	return v
}

// replaceWith changes the variables of this process from v to next.
func (v variables) replaceWith(next variables) (err error) {
	for name := range v {
		if _, stays := next[name]; !stays {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	for name, value := range next {
		if before, set := v[name]; !set || before != value {
			err = errors.Join(err, os.Setenv(name, value))
		}
	}
	return err
}

// A family is a set of variables that make one setting together, so that they must come from one source.
type family func(name string) bool

// has reports whether a variable of the family has a value.
func (v variables) has(f family) bool { return len(v.only(f)) > 0 }

// only returns the variables of the family that have a value.
func (v variables) only(f family) variables {
	selected := variables{}
	for name, value := range v {
		if f(name) && value != "" {
			selected[name] = value
		}
	}
	return selected
}

func (v variables) drop(f family) {
	maps.DeleteFunc(v, func(name, _ string) bool { return f(name) })
}

// The variables that name the AWS SDK's files with profiles.
const (
	awsConfigFile      = "AWS_CONFIG_FILE"
	awsCredentialsFile = "AWS_SHARED_CREDENTIALS_FILE"
)

// isIdentity is the family of AWS credentials that need no profile.
func isIdentity(name string) bool {
	prefixes := []string{"AWS_ACCESS_KEY", "AWS_SECRET_", "AWS_SESSION_TOKEN", "AWS_WEB_IDENTITY_", "AWS_ROLE_", "AWS_CONTAINER_"}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

func isProfileFile(name string) bool { return name == awsConfigFile || name == awsCredentialsFile }

func isProfile(name string) bool {
	return name == "AWS_PROFILE" || name == "AWS_DEFAULT_PROFILE" || isProfileFile(name)
}

func isCredential(name string) bool { return isIdentity(name) || isProfile(name) }

func isRegion(name string) bool { return name == "AWS_REGION" || name == "AWS_DEFAULT_REGION" }

func isEndpoint(name string) bool { return strings.HasPrefix(name, "AWS_ENDPOINT_URL") }

func isProxy(name string) bool {
	return slices.Contains([]string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"}, strings.ToUpper(name))
}

// isForCluster is the family with which an administrator reaches a cluster. It leaves out the endpoints of
// single services, the files that may have them, and the switch for the instance role. Without those,
// requests could go to Amazon.
func isForCluster(name string) bool {
	if strings.HasPrefix(name, "AWS_ENDPOINT_URL_") || isProfileFile(name) || name == "AWS_EC2_METADATA_DISABLED" {
		return false
	}
	return strings.HasPrefix(name, "AWS_") || isProxy(name)
}

// awsFiles returns the AWS SDK's two files with profiles, for a user with these variables and this home directory.
func (v variables) awsFiles(home string) variables {
	files := variables{awsConfigFile: filepath.Join(home, ".aws/config"), awsCredentialsFile: filepath.Join(home, ".aws/credentials")}
	maps.Copy(files, v.only(isProfileFile))
	return files
}

func hasContent(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() > 0
}
