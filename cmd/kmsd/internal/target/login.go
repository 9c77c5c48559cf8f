package target

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

var (
	fileVariables   = []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"}
	regionVariables = []string{"AWS_REGION", "AWS_DEFAULT_REGION"}
)

// A savedLogin is the profile of kmsd login, with the variables that keep a command from using it.
type savedLogin struct {
	name, region, caFile string
	urls                 []string
	// hiddenBy select another profile, endpoint or credential. otherRegion and otherCA replace only that setting.
	hiddenBy, otherRegion, otherCA []string
	// selected is set if a flag or a variable names the profile. needsSelection is set if one has to.
	selected, needsSelection bool
	// withoutFlags is set if the advice cannot offer --profile.
	withoutFlags bool
	// startsProgram is set for kmsd run.
	startsProgram bool
}

// findLogin returns nil if the user has no login, or if profileFlag names another profile.
func findLogin(ctx context.Context, std *cli.Streams, profileFlag string) *savedLogin {
	if profileFlag != "" && profileFlag != kmsclient.LoginProfile {
		return nil
	}
	l := readLogin(ctx, std.Getenv, kmsclient.LoginProfile)
	if l == nil {
		l = readLoginInHome(ctx, std)
	}
	if l == nil {
		return nil
	}
	l.selected = cmp.Or(profileFlag, std.Getenv("AWS_PROFILE"), std.Getenv("AWS_DEFAULT_PROFILE")) == kmsclient.LoginProfile
	for _, name := range append(kmsclient.SelectingVariables(), "KMSD_ENDPOINT") {
		if l.isHiddenBy(std, name, profileFlag != "") {
			l.hiddenBy = append(l.hiddenBy, name)
		}
	}
	if l.region != "" && cmp.Or(std.Getenv("AWS_REGION"), std.Getenv("AWS_DEFAULT_REGION")) != l.region {
		l.otherRegion = setOtherThan(std, l.region, regionVariables...)
	}
	l.otherCA = setOtherThan(std, l.caFile, "AWS_CA_BUNDLE")
	return l
}

// readLogin returns a login in the files that an environment selects, or nil.
func readLogin(ctx context.Context, getenv func(string) string, name string) *savedLogin {
	if getenv(kmsclient.HomeVariable) == "" && getenv("AWS_CONFIG_FILE") == "" {
		return nil
	}
	files := kmsclient.FindProfileFiles(getenv)
	profile, err := files.Read(ctx, name)
	hasCredential := profile.Credentials.HasKeys() || profile.CredentialProcess != ""
	if err != nil || !hasCredential || kmsclient.CheckEndpoint(profile.BaseEndpoint) != nil {
		return nil
	}
	urls := files.Endpoints(name, profile.BaseEndpoint)
	return &savedLogin{name: name, region: profile.Region, caFile: profile.CustomCABundle, urls: urls, needsSelection: files.DefaultSelectsTarget(ctx)}
}

// readLoginInHome returns the login in ~/.aws if variables select other files, or nil.
func readLoginInHome(ctx context.Context, std *cli.Streams) *savedLogin {
	if std.Getenv("AWS_CONFIG_FILE") == os.DevNull { // kmsd run hides the profiles on purpose
		return nil
	}
	onlyHome := map[string]string{kmsclient.HomeVariable: std.Getenv(kmsclient.HomeVariable)}
	l := readLogin(ctx, func(name string) string { return onlyHome[name] }, kmsclient.LoginProfile)
	if l != nil {
		l.hiddenBy = setOtherThan(std, "", fileVariables...)
	}
	return l
}

// setOtherThan returns those variables that are neither empty nor have the given value.
func setOtherThan(std *cli.Streams, value string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return cmp.Or(std.Getenv(name), value) == value })
}

// isHiddenBy reports whether a selecting variable takes the login's place. All do, unless its profile is selected.
func (l *savedLogin) isHiddenBy(std *cli.Streams, name string, hasProfileFlag bool) bool {
	value := std.Getenv(name)
	switch {
	case value == "":
		return false
	case !l.selected:
		return true
	case name == "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS":
		return strings.EqualFold(value, "true")
	case strings.Contains(name, "ENDPOINT"):
		return !slices.ContainsFunc(strings.Split(cli.TrimAtCommas(value), ","), l.hasURL)
	}
	losesToProfile := strings.HasSuffix(name, "_PROFILE") || strings.HasPrefix(name, "AWS_CONTAINER_") || name == "AWS_ROLE_ARN"
	return !hasProfileFlag && !losesToProfile
}

func (l *savedLogin) hasURL(url string) bool {
	return slices.Contains(l.urls, strings.TrimSuffix(url, "/"))
}

const serviceWarning = "\nDo not do that for a service: it would start with your rights instead of its own."

// hiddenAdvice names the variables that hide the login, and ends with the shell command that selects it.
func (l *savedLogin) hiddenAdvice() string {
	all := slices.Concat(l.hiddenBy, l.otherRegion, l.otherCA)
	remedy := "run: " + safetext.UnsetVariables(all...)
	if l.needsSelection && !l.selected {
		remedy += "; " + safetext.SetVariables("AWS_PROFILE", kmsclient.LoginProfile)
	}
	if !l.withoutFlags && !slices.ContainsFunc(all, overridesProfileFlag) {
		remedy = "pass --profile " + kmsclient.LoginProfile + ", or " + remedy
	}
	advice := fmt.Sprintf("Your login at %s is hidden by %s.\nTo use the login, %s", l.urls[0], strings.Join(l.hiddenBy, ", "), remedy)
	if l.startsProgram && l.isHiddenByKey() {
		advice += serviceWarning
	}
	return advice
}

// hiddenAdviceWithEndpoint is hiddenAdvice for a command that takes its endpoint from no profile.
func (l *savedLogin) hiddenAdviceWithEndpoint() string {
	explicit := *l
	explicit.needsSelection = true
	return explicit.hiddenAdvice() + "\nThis command also needs: --endpoint " + safetext.ShellWord(l.urls[0])
}

func overridesProfileFlag(name string) bool {
	return strings.Contains(name, "ENDPOINT") || name == "AWS_CA_BUNDLE" || slices.Contains(regionVariables, name) || slices.Contains(fileVariables, name)
}

// HiddenLogin returns advice if variables keep the daily commands from using the user's login, and otherwise "".
func HiddenLogin(ctx context.Context, std *cli.Streams) string {
	l := findLogin(ctx, std, "")
	if l == nil || len(l.hiddenBy) == 0 {
		return ""
	}
	return l.hiddenAdvice()
}
