package ssmapi

import (
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

const (
	// maxLevels limits the segments before the last one of a name, and maxARN the characters of a
	// parameter's ARN (AWS SSM: PutParameter).
	maxLevels = 15
	maxARN    = 1011
	// maxSelector is the model's limit on a selector, with its colon.
	maxSelector = 128
)

var (
	errName = invalid(`Parameter name: can't be prefixed with "ssm" (case-insensitive). If formed as a path, it can ` +
		`consist of sub-paths divided by slash symbol; each sub-path can be formed as a mix of letters, numbers and ` +
		`the following 3 symbols .-_`)
	errUnqualified = invalid("Parameter name must be a fully qualified name.")
	errFinalSlash  = invalid("Parameter name must not end with slash.")
	errSelector    = invalid("Invalid parameter name. Please use correct syntax for referencing a version/label  <name>:<version/label>")
	errARN         = invalid("This operation takes the name of a parameter, not its ARN.")
	errLevels      = refusal("HierarchyLevelLimitExceededException",
		"A hierarchy can have a maximum of 15 levels. Remove one or more levels from the name and try again.")
)

// A name is a parameter as a call names it.
type name struct {
	// text is the name or the ARN, without outer spaces and without the selector.
	text string
	// account and region are set only for an ARN.
	account, region string
	path            string
	// selector is empty, or a colon with a version or a label.
	selector string
}

// splitName splits any text into the parts of a name. It validates nothing.
func splitName(text string) name {
	text = strings.Trim(text, " ")
	n := name{path: strings.TrimPrefix(text, "/")}
	arn, _ := awstypes.ParseARN(text)
	if path, ok := resourceIn(arn, "parameter/"); ok {
		n = name{account: arn.Account, region: arn.Region, path: path}
	}
	if at := selectorStart(n.path); at >= 0 {
		n.path, n.selector = n.path[:at], n.path[at:]
	}
	n.text = text[:len(text)-len(n.selector)]
	return n
}

// resourceIn returns what follows a prefix in the resource of a well-formed ARN of Systems Manager.
func resourceIn(arn awstypes.ARN, prefix string) (string, bool) {
	rest, ok := strings.CutPrefix(arn.Resource, prefix)
	return rest, ok && arn.Partition == awstypes.Partition && arn.Service == wire.ServiceName &&
		awstypes.ValidAccount(arn.Account) && awstypes.ValidRegion(arn.Region)
}

// selectorStart returns the position of the selector's colon, or -1. A reference to a secret can
// contain the secret's ARN, whose six colons do not count.
func selectorStart(path string) int {
	skip := 0
	if strings.HasPrefix(path, secretPrefix+"arn:") {
		skip = 6
	}
	for i := range len(path) {
		if path[i] != ':' {
			continue
		}
		if skip == 0 {
			return i
		}
		skip--
	}
	return -1
}

func (n name) isARN() bool { return n.account != "" }

// id returns the parameter that a caller means by the name.
func (n name) id(r *service.Request) fsm.ParameterID {
	if n.isARN() {
		return fsm.ParameterID{Account: n.account, Region: n.region, Path: n.path}
	}
	return fsm.ParameterID{Account: r.Principal.Account, Region: r.Region, Path: n.path}
}

// explainMissing returns the error of a read, unless the name is an ARN of another Region.
func (n name) explainMissing(r *service.Request, err error) error {
	if n.isARN() && n.region != r.Region {
		return invalid("Incorrect region in: " + n.text)
	}
	return err
}

// checkRead accepts a name, an ARN or a reference to a secret, each with an optional selector.
func (n name) checkRead() error {
	switch {
	case n.isReference():
		return n.checkReference()
	case n.selector != "" && (len(n.selector) > maxSelector || !validSegment(n.selector[1:])):
		return errSelector
	}
	return n.checkPath()
}

// checkWhole accepts a name or an ARN without a selector.
func (n name) checkWhole() error {
	if n.selector != "" {
		return errName
	}
	return n.checkPath()
}

// checkPlain accepts a name without a selector.
func (n name) checkPlain() error {
	if n.isARN() {
		return errARN
	}
	return n.checkWhole()
}

// checkNew accepts the names that a parameter can be created with.
func (n name) checkNew() error {
	if err := n.checkPlain(); err != nil {
		return err
	}
	switch {
	case hasPrefixFold(n.path, "aws/"):
		return refusal(awstypes.CodeAccessDenied, "No access to reserved parameter name: "+n.path+".")
	case hasPrefixFold(n.path, "aws"), hasPrefixFold(n.path, "ssm"):
		return errName
	case strings.Count(n.path, "/") > maxLevels:
		return errLevels
	}
	return nil
}

func (n name) checkPath() error {
	switch {
	case strings.HasSuffix(n.text, "/"):
		return errFinalSlash
	case !validPath(n.path):
		return errName
	case n.text == n.path && strings.Contains(n.path, "/"):
		return errUnqualified
	}
	return nil
}

func validPath(path string) bool {
	for segment := range strings.SplitSeq(path, "/") {
		if !validSegment(segment) {
			return false
		}
	}
	return true
}

// validSegment reports whether text consists of letters, digits and ._-, and is not empty.
func validSegment(text string) bool {
	for i := range len(text) {
		c := text[i]
		if !isDigit(c) && (c|0x20 < 'a' || c|0x20 > 'z') && c != '.' && c != '_' && c != '-' {
			return false
		}
	}
	return text != ""
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func hasPrefixFold(text, prefix string) bool {
	return len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix)
}

// parseHierarchy returns the prefix that the paths below a hierarchy have: "" for "/", and "a/b/"
// for "/a/b" and "/a/b/".
func parseHierarchy(text string) (prefix string, err error) {
	path, rooted := strings.CutPrefix(strings.Trim(text, " "), "/")
	if rooted && path == "" {
		return "", nil
	}
	path = strings.TrimSuffix(path, "/")
	if !rooted || !validPath(path) || strings.Count(path, "/") >= maxLevels {
		return "", invalid(`The parameter doesn't meet the parameter name requirements. The parameter name must begin ` +
			`with a forward slash "/". It must use only letters, numbers, or the following symbols: . (period), ` +
			`- (hyphen), _ (underscore). A hierarchy can have a maximum of 15 levels.`)
	}
	return path + "/", nil
}
