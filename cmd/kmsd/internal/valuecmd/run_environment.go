package valuecmd

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// reservedNames load code into a program or redirect its traffic, so stored data may not set them, in any case.
var reservedNames = strings.Fields(`
PATH HOME SHELL ENV BASH* SHELLOPTS IFS CDPATH PS4 PROMPT_COMMAND ZDOTDIR TMPDIR XDG_* EDITOR VISUAL PAGER BROWSER LESSOPEN
LD_* DYLD_* GCONV_PATH GLIBC_TUNABLES LOCPATH NLSPATH HOSTALIASES LOCALDOMAIN RES_OPTIONS GODEBUG GOFLAGS
PYTHONPATH PYTHONHOME PYTHONSTARTUP PYTHONUSERBASE PYTHONWARNINGS PYTHONINSPECT PERL5* PERLLIB RUBYOPT RUBYLIB GEM_* BUNDLE_GEMFILE LUA_* PHPRC PHP_INI_*
NODE_OPTIONS NODE_PATH NPM_CONFIG_* *JAVA_OPTIONS JAVA_TOOL_OPTIONS JAVA_OPTS JAVA_HOME CLASSPATH DOTNET_STARTUP_HOOKS CORECLR_*
GIT_SSH* GIT_CONFIG* GIT_EXEC_PATH *_ASKPASS HTTP_PROXY HTTPS_PROXY ALL_PROXY OPENSSL_* SSL_CERT_FILE SSL_CERT_DIR SSLKEYLOGFILE *_CA_BUNDLE
NODE_EXTRA_CA_CERTS NODE_TLS_* AWS_*_FILE AWS_*ENDPOINT* AWS_*PROFILE AWS_CONTAINER_* KMSD_*`)

// maxVariable is Linux's limit for one name and value.
const maxVariable = 128<<10 - 2

var (
	variableName = regexp.MustCompile(`^` + namePattern + `$`)
	credential   = regexp.MustCompile(`^AWS_(ACCESS_KEY(_ID)?|SECRET(_ACCESS)?_KEY|(SESSION|SECURITY)_TOKEN|WEB_IDENTITY_TOKEN_FILE|ROLE_ARN|(DEFAULT_)?PROFILE)$`)
)

type variable struct {
	name, value, source string
	explicit            bool // the name comes from the command line
	inFile              bool
}

func isReserved(name string) bool {
	return slices.ContainsFunc(reservedNames, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, strings.ToUpper(name))
		return matches
	})
}

func (v variable) check() error {
	switch {
	case !variableName.MatchString(v.name):
		return fmt.Errorf("%s has a name that no variable can have: select values with --env", v.source)
	case isReserved(v.name) && !v.explicit:
		return fmt.Errorf("%s would set %.64s, which can take over the program: remove it there, or select values with --env", v.source, v.name)
	case !v.inFile && (strings.Contains(v.value, "\x00") || len(v.name)+len(v.value) > maxVariable):
		return fmt.Errorf("%s is binary or too long for the variable %.64s: pass it with --file", v.source, v.name)
	}
	return nil
}

// withholdCredentials also hides the profiles, whose default one may have more rights than kmsd's credential.
func withholdCredentials(values map[string]string) {
	maps.DeleteFunc(values, func(name, _ string) bool { return credential.MatchString(name) })
	values["AWS_CONFIG_FILE"], values["AWS_SHARED_CREDENTIALS_FILE"] = os.DevNull, os.DevNull
}

// environment adds variables to the inherited ones. Only a name from the command line replaces one of those.
func environment(std *cli.Streams, variables []variable, withhold bool) (env []string, err error) {
	values, sources := map[string]string{}, map[string]string{}
	for _, entry := range slices.Backward(std.Environ()) {
		name, value, _ := strings.Cut(entry, "=")
		values[name] = value
	}
	inherited := maps.Clone(values)
	if withhold {
		withholdCredentials(values)
	}
	for _, v := range variables {
		if err := v.check(); err != nil {
			return nil, err
		}
		if other, twice := sources[v.name]; twice {
			return nil, fmt.Errorf("%.64s is set twice, by %s and by %s", v.name, other, v.source)
		}
		sources[v.name] = v.source
		switch _, exists := inherited[v.name]; {
		case exists && !v.explicit:
			std.PrintError(fmt.Errorf("warning: %s is already set, so its value in %s is ignored", v.name, v.source))
		case !v.inFile:
			values[v.name] = v.value
		default:
			if values[v.name], err = memoryFile(v.value); err != nil {
				return nil, fmt.Errorf("creating the file for %s: %w", v.name, err)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		env = append(env, name+"="+values[name])
	}
	return env, nil
}
