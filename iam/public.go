package iam

import (
	"net/netip"
	"slices"
	"strings"
)

// confiningKeys are the condition keys whose fixed values limit a statement to known callers or
// networks (Amazon S3: "The meaning of public").
var confiningKeys = strings.Fields(`aws:principalaccount aws:principalarn aws:principalorgid aws:principalorgpaths
	aws:sourceaccount aws:sourcearn aws:sourceorgid aws:sourceorgpaths aws:sourceowner aws:sourcevpc aws:sourcevpce
	aws:userid`)

// Public reports whether a resource policy allows everyone something, without a condition that
// confines the statement to fixed accounts, organizations, principals, sources or networks. Deny
// statements are ignored.
func (o *Outline) Public() bool {
	return slices.ContainsFunc(o.document.statements, func(c clause) bool {
		everyone := c.notPrincipal || slices.ContainsFunc(c.principals, func(p principal) bool { return p.value == "*" })
		return c.effect == "Allow" && everyone && !slices.ContainsFunc(c.conditions, comparison.confines)
	})
}

// confines reports whether the condition holds only for fixed values of a confining key. Operators
// that are negated or that hold for an absent key never do.
func (c comparison) confines() bool {
	key := strings.ToLower(c.key)
	switch strings.TrimPrefix(c.operator, "ForAnyValue:") {
	case "IpAddress":
		return key == "aws:sourceip" && !slices.ContainsFunc(c.values, isWideNetwork)
	case "StringEquals", "StringEqualsIgnoreCase", "StringLike", "ArnEquals", "ArnLike":
		return slices.Contains(confiningKeys, key) && !slices.ContainsFunc(c.values, isOpenValue)
	}
	return false
}

// isOpenValue reports whether a value has a wildcard or a variable in the part that identifies its
// owner: up to the account of an ARN, the role of a session's ID or the organization of a path.
func isOpenValue(value string) bool {
	owner := value
	if parts := strings.SplitN(value, ":", 6); len(parts) == 6 && parts[4] != "" && !strings.Contains(value, "${") {
		owner = parts[4]
	} else if end := strings.IndexAny(value, ":/"); end > 0 && !strings.HasPrefix(value, "arn:") {
		owner = value[:end]
	}
	return strings.ContainsAny(owner, "*?$")
}

// isWideNetwork reports whether a range is wider than /8 for IPv4, or /32 for IPv6.
func isWideNetwork(value string) bool {
	network, err := netip.ParsePrefix(value)
	if err != nil {
		_, err = netip.ParseAddr(value)
		return err != nil
	}
	return network.Bits() < 8 || network.Addr().Is6() && network.Bits() < 32
}
