package valuecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/valuecmd/internal/envfile"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// reservedNames load code into a program or redirect its traffic, so stored data may not set them, in any case.
var reservedNames = strings.Fields(`
PATH HOME SHELL ENV BASH* SHELLOPTS IFS CDPATH PS4 PROMPT_COMMAND ZDOTDIR TMPDIR XDG_* EDITOR VISUAL PAGER BROWSER LESSOPEN
LD_* DYLD_* GCONV_PATH GLIBC_TUNABLES LOCPATH NLSPATH HOSTALIASES LOCALDOMAIN RES_OPTIONS GODEBUG GOFLAGS
PYTHONPATH PYTHONHOME PYTHONSTARTUP PYTHONUSERBASE PYTHONWARNINGS PYTHONINSPECT PERL5* PERLLIB RUBYOPT RUBYLIB GEM_* BUNDLE_GEMFILE LUA_* PHPRC PHP_INI_*
NODE_OPTIONS NODE_PATH NPM_CONFIG_* *JAVA_OPTIONS JAVA_TOOL_OPTIONS JAVA_OPTS JAVA_HOME CLASSPATH DOTNET_STARTUP_HOOKS CORECLR_*
GIT_SSH* GIT_CONFIG* GIT_EXEC_PATH *_ASKPASS HTTP_PROXY HTTPS_PROXY ALL_PROXY OPENSSL_* SSL_CERT_FILE SSL_CERT_DIR SSLKEYLOGFILE *_CA_BUNDLE
NODE_EXTRA_CA_CERTS NODE_TLS_* AWS_*_FILE AWS_*PROFILE AWS_CONTAINER_* KMSD_*
AWS_ENDPOINT_URL AWS_ENDPOINT_URL_* AWS_IGNORE_CONFIGURED_ENDPOINT_URLS AWS_EC2_METADATA_SERVICE_ENDPOINT* AWS_USE_FIPS_ENDPOINT
AWS_USE_DUALSTACK_ENDPOINT AWS_STS_REGIONAL_ENDPOINTS AWS_S3_US_EAST_1_REGIONAL_ENDPOINT AWS_ACCOUNT_ID_ENDPOINT_MODE AWS_*ENDPOINT_DISCOVERY*`)

var (
	// harmlessName matches credentials that only share a prefix with reserved names, such as LaunchDarkly's LD_SDK_KEY.
	harmlessName = regexp.MustCompile(`(?i)^(LD|GEM|GIT_SSH)_(\w*_)?(KEY|TOKEN|ID)$`)
	proxyName    = regexp.MustCompile(`(?i)^(HTTPS?|ALL)_PROXY$`)
)

// maxVariable is Linux's limit for one name and value.
const maxVariable = 128<<10 - 2

const namePattern = envfile.NamePattern

var variableName = regexp.MustCompile(`^` + namePattern + `$`)

// environmentFlags say how "kmsd run" combines the program's variables.
type environmentFlags struct {
	Override bool `help:"Let a later --secret override the fields of an earlier one, for shared defaults. Parameter paths follow the secrets."`
	OwnAWS   bool `name:"own-aws" help:"For a program that uses S3 or another AWS service: remove kmsd's endpoint, Region and CA, and point only the calls for keys, secrets and parameters at kmsd."`
}

type variable struct {
	name, value, source string
	path                string // the --parameter-path that it is from
	explicit            bool   // the name comes from the command line
	inFile              bool
}

func isReserved(name, value string) bool {
	emptyProxy := value == "" && proxyName.MatchString(name)
	if emptyProxy || harmlessName.MatchString(name) {
		return false
	}
	return slices.ContainsFunc(reservedNames, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, strings.ToUpper(name))
		return matches
	})
}

// binding returns the argument of --env that selects a stored variable, for a shell. A # within a word needs no quotes.
func (v variable) binding() string {
	name := safetext.Line(fmt.Sprintf("%.200s", v.name))
	binding := safetext.ShellWord(name + "=" + v.source)
	if v.path != "" {
		return binding
	}
	return binding + "#" + safetext.ShellWord(name)
}

func (v variable) check() error {
	switch {
	case !variableName.MatchString(v.name):
		name := strings.SplitAfter(v.name, "=")[0] // a value may follow
		return fmt.Errorf("%s has the name %.64q, which no variable can have: select values with --env", v.source, name)
	case isReserved(v.name, v.value) && !v.explicit:
		return fmt.Errorf("%s would set %.64s, which can take over the program: remove it there, or admit it with --env %s", v.source, v.name, v.binding())
	case !v.inFile && (strings.Contains(v.value, "\x00") || len(v.name)+len(v.value) > maxVariable):
		return fmt.Errorf("%s is binary or too long for the variable %.64s: pass it with --file", v.source, v.name)
	}
	return nil
}

// replaces reports whether a variable takes the place of an earlier one with its name. Those from the command line come last.
func (f environmentFlags) replaces(later, earlier variable) bool {
	if later.explicit {
		return !earlier.explicit
	}
	samePath := later.path != "" && later.path == earlier.path
	return f.Override && !samePath
}

// choose returns one variable for each name. Its error lists every name that is refused.
func (f environmentFlags) choose(variables []variable) ([]variable, error) {
	byName := map[string]variable{}
	conflicts := map[string]error{}
	for _, v := range variables {
		earlier, twice := byName[v.name]
		byName[v.name] = v
		delete(conflicts, v.name)
		if twice && !f.replaces(v, earlier) {
			conflicts[v.name] = fmt.Errorf("%.64s is set twice, by %s and by %s", v.name, earlier.source, v.source)
		}
	}
	var chosen []variable
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		chosen = append(chosen, byName[name])
		problems = append(problems, cmp.Or(byName[name].check(), conflicts[name]))
	}
	if len(conflicts) > 0 {
		problems = append(problems, errors.New("select a value with one --env, or let later secrets and paths win with --override"))
	}
	return chosen, errors.Join(problems...)
}

// environment adds variables to the inherited ones. Only a name from the command line replaces one of those.
// The variables of --file are returned separately, for the caller to create their files.
func (c *Run) environment(ctx context.Context, std *cli.Streams, client *kmsclient.Client, variables []variable) (env []string, files []variable, err error) {
	variables, err = c.choose(variables)
	if err != nil {
		return nil, nil, err
	}
	values := map[string]string{}
	for _, entry := range slices.Backward(std.Environ()) {
		name, value, _ := strings.Cut(entry, "=")
		values[name] = value
	}
	if err := c.separateAWS(std, awsSettings{values, client.Target()}); err != nil {
		return nil, nil, err
	}
	if err := c.addGitHubSession(ctx, client, values); err != nil {
		return nil, nil, err
	}
	if err := c.checkStoredKey(std, variables); err != nil {
		return nil, nil, err
	}
	for _, v := range variables {
		switch {
		case v.inFile:
			delete(values, v.name)
			files = append(files, v)
		case v.explicit || !isSet(values, v.name):
			values[v.name] = v.value
		default:
			std.PrintError(fmt.Errorf("warning: %s is already set, so its value in %s is ignored: to use it, pass --env %s", v.name, v.source, v.binding()))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		env = append(env, name+"="+values[name])
	}
	return env, files, nil
}

// isSet reports whether an environment has a variable. A proxy counts in either case, because a stored
// empty https_proxy would turn off an inherited HTTPS_PROXY.
func isSet(values map[string]string, name string) bool {
	_, exists := values[name]
	inEitherCase := values[strings.ToUpper(name)] != "" || values[strings.ToLower(name)] != ""
	return exists || (inEitherCase && proxyName.MatchString(name))
}

// withMemoryFiles creates the files of --file in memory, and adds their paths to an environment.
func withMemoryFiles(env []string, files []variable) ([]string, error) {
	for _, v := range files {
		path, err := memoryFile(v.value)
		if err != nil {
			return nil, fmt.Errorf("creating the file for %s: %w", v.name, err)
		}
		env = append(env, v.name+"="+path)
	}
	return env, nil
}
