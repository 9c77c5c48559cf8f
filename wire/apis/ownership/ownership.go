// Package ownership has the names by which a team owns a prefix: the tag of its keys, and the managed policy that
// gives it their rights. It also has those by which a team runs an application.
//
// Trust: only IAM enforces ownership. Whoever may create policies or tag keys can choose these names, so they
// serve to describe access, never to decide it.
package ownership

import (
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

const (
	// Tag holds the directory of a key's first name. The team whose prefix begins it owns the key.
	Tag = "kmsd:prefix"
	// PolicyPath is the IAM path of the policies.
	PolicyPath = "/kmsd-own/"
	// AppShare is the condition key that is true when a key is shared only with applications.
	AppShare = "kmsd:AppShare"
	// KeyPrefixesSid begins the IDs of the statements that let an application or team use the keys below a prefix.
	KeyPrefixesSid = "KeyPrefixes"

	maxPrefix = 64
)

// A Prefix is owned in one Region. Its name ends in a slash.
type Prefix struct {
	Name   string `json:"prefix"`
	Region string `json:"region"`
}

var (
	prefixName = lazyre.New(`^([a-z0-9_-]+/)+$`)
	// A Region ends at its first number.
	policyARN = lazyre.New(`:policy` + PolicyPath + `kmsd-own-([a-z-]+-\d+)-([a-z0-9_.-]+)$`)
)

// Check refuses a name that cannot be owned.
func Check(name string) error {
	switch {
	case !prefixName.MatchString(name) || len(name) > maxPrefix:
		return errors.New("write a prefix such as pay/ or prod/pay/: up to 64 lower-case letters, digits and the characters _-/, " +
			"with a slash at the end and none at the start")
	case strings.HasPrefix(name, "aws/"):
		return errors.New("the names under aws/ belong to the services")
	}
	return nil
}

// PolicyName returns the name of the prefix's policy.
func (p Prefix) PolicyName() string {
	return "kmsd-own-" + p.Region + "-" + strings.ReplaceAll(strings.TrimSuffix(p.Name, "/"), "/", ".")
}

// PolicyARN returns the ARN of the prefix's policy in an account.
func (p Prefix) PolicyARN(account string) string {
	return "arn:aws:iam::" + account + ":policy" + PolicyPath + p.PolicyName()
}

// OfPolicy is the inverse of PolicyARN. It returns false for every other policy.
func OfPolicy(arn string) (Prefix, bool) {
	match := policyARN.FindStringSubmatch(arn)
	if match == nil {
		return Prefix{}, false
	}
	return Prefix{Name: strings.ReplaceAll(match[2], ".", "/") + "/", Region: match[1]}, true
}

// Covers reports whether a name or a value of Tag is under the prefix.
func (p Prefix) Covers(region, name string) bool {
	return p.Region == region && strings.HasPrefix(name, p.Name)
}

// Owns reports whether the prefix's policy applies to a key with the result of Values. It must cover all of them.
func (p Prefix) Owns(region string, values []string) bool {
	isOutside := func(value string) bool { return !p.Covers(region, value) }
	return len(values) > 0 && !slices.ContainsFunc(values, isOutside)
}

// Selects reports whether the prefix named by owns a key with the result of Values, and none of notBy does. An empty
// by requires no owner.
func Selects(values []string, by string, notBy []string) bool {
	owns := func(name string) bool { return Prefix{Name: name}.Owns("", values) }
	return (by == "" || owns(by)) && !slices.ContainsFunc(notBy, owns)
}

// Overlaps reports whether one of two prefixes covers the other.
func (p Prefix) Overlaps(other Prefix) bool {
	return p.Covers(other.Region, other.Name) || other.Covers(p.Region, p.Name)
}

// Directory returns the value of Tag for a new key with an alias, or "" if its name has no slash.
func Directory(alias string) string {
	name := strings.TrimPrefix(alias, "alias/")
	return name[:strings.LastIndexByte(name, '/')+1]
}

// IsTag reports whether policies take a tag's key for Tag. They ignore case, and take İ for a capital i.
func IsTag(key string) bool { return key == Tag || strings.EqualFold(strings.ToLower(key), Tag) }

// Values returns the distinct values of Tag among a key's tags. Each spelling of Tag can have its own. A spelling
// with letters outside ASCII matches no owner's policy, so its value counts as empty.
func Values[T any](tags []T, pair func(T) (key, value string)) (values []string) {
	for _, tag := range tags {
		key, value := pair(tag)
		if utf8.RuneCountInString(key) != len(key) {
			value = ""
		}
		if IsTag(key) && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}
