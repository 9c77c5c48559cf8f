package adminapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

var (
	functionARN = lazyre.New(`^arn:aws:lambda:([a-z]{1,16}-){2,3}\d{1,2}:\d{12}:function:[\w-]{1,64}(:[\w$-]{1,128})?$`)
	// functionURL excludes user names and queries, which could hold credentials.
	functionURL = lazyre.New(`^https://[\w.:\[\]-]{1,261}(/[\w.~/%:-]{0,512})?$`)
	functionKey = lazyre.New(`^[!-~]{32,256}$`)
)

// maxFunctionBytes limits the size of all rotation functions, for the same reason as maxRoots.
const maxFunctionBytes = 64 << 10

func checkFunctions(functions []wire.RotationFunction) error {
	size := 0
	for i, f := range functions {
		size += len(f.ARN) + len(f.URL) + len(f.Roots) + len(f.Key) + len(strings.Join(f.Accounts, ","))
		switch {
		case size > maxFunctionBytes:
			return invalid("The rotation functions must not exceed " + strconv.Itoa(maxFunctionBytes) + " bytes in total.")
		case !functionARN.MatchString(f.ARN):
			return invalid("The ARN of a rotation function must have the form arn:aws:lambda:us-east-1:111122223333:function:example.")
		case slices.ContainsFunc(functions[:i], func(o wire.RotationFunction) bool { return o.ARN == f.ARN }):
			return invalid("The function " + f.ARN + " is given twice.")
		}
		if problem := functionProblem(f); problem != "" {
			return invalid("The function " + f.ARN + " " + problem + ".")
		}
	}
	return nil
}

func functionProblem(f wire.RotationFunction) string {
	switch {
	case strings.Contains(f.ARN, ":function:kmsd-"):
		return "has a name that begins with kmsd-, which is reserved for built-in functions"
	case !validFunctionURL(f.URL):
		return "needs a URL of the form https://HOST[:PORT][/PATH]"
	case len(f.Accounts) == 0 || slices.ContainsFunc(f.Accounts, func(id string) bool { return !awstypes.ValidAccount(id) }):
		return "needs a list of account IDs, each of 12 digits"
	case !functionKey.MatchString(f.Key):
		return "needs a key of 32 to 256 printable ASCII characters without spaces"
	case f.Roots != "" && !onlyCertificates(f.Roots):
		return "has roots that are not only PEM certificates"
	}
	return ""
}

func validFunctionURL(text string) bool {
	if !functionURL.MatchString(text) {
		return false
	}
	u, err := url.Parse(text)
	return err == nil && !noAddress(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
}

func storedFunctions(keyring service.Sealer, functions []wire.RotationFunction) (*fsm.RotationFunctions, error) {
	out := new(fsm.RotationFunctions)
	for _, f := range functions {
		key, err := keyring.Seal(fsm.RotationKeyPurpose, f.ARN, []byte(f.Key))
		if err != nil {
			return nil, err
		}
		out.List = append(out.List, fsm.RotationFunction{ARN: f.ARN, URL: f.URL, Accounts: f.Accounts, Roots: f.Roots, Key: key})
	}
	slices.SortFunc(out.List, func(a, b fsm.RotationFunction) int { return cmp.Compare(a.ARN, b.ARN) })
	return out, nil
}

// shownFunctions returns the functions without their keys.
func shownFunctions(functions *fsm.RotationFunctions) (out []wire.RotationFunction) {
	for _, f := range functions.All() {
		out = append(out, wire.RotationFunction{ARN: f.ARN, URL: f.URL, Accounts: f.Accounts, Roots: f.Roots})
	}
	return out
}

// recordFunctions is like recordRoutes. It omits keys, and invalid URLs, which may contain passwords.
func recordFunctions(p *audit.Params, functions []wire.RotationFunction) {
	if functions != nil && len(functions) == 0 {
		p.Strings("rotationFunctions", []string{})
	}
	p.Objects("rotationFunctions", len(functions), func(i int, p *audit.Params) {
		f := &functions[i]
		p.String("arn", f.ARN)
		p.Strings("accounts", f.Accounts)
		if validFunctionURL(f.URL) {
			p.String("url", f.URL)
		}
		if f.Roots != "" {
			sum := sha256.Sum256([]byte(f.Roots))
			p.String("rootsSha256", hex.EncodeToString(sum[:]))
		}
	})
}
