package valuecmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

const defaultParameterKey = "alias/aws/ssm"

// protection is the type and key of a parameter's version. Whoever may overwrite the parameter can change
// them, and so read the values that kmsd parameter put stores later.
type protection struct {
	Type string `json:"type"`
	Key  string `json:"keyId,omitempty"`
}

// protectionOf returns the result of a PutParameter request.
func protectionOf(in input) (p protection) {
	p.Type, _ = in["Type"].(string)
	if p.Type == secureString {
		key, _ := in["KeyId"].(string)
		p.Key = cmp.Or(key, defaultParameterKey)
	}
	return p
}

func (p protection) describe() string {
	if p.Type == secureString {
		return "a SecureString under " + p.Key
	}
	return "a " + p.Type + " without a key"
}

// flag returns the flag that selects this protection.
func (p protection) flag() string {
	if p.Type == secureString {
		return "--key " + safetext.ShellWord(p.Key)
	}
	return "--type " + p.Type
}

// equals also accepts two names of one key, if the caller may describe it.
func (p protection) equals(ctx context.Context, client *kmsclient.Client, other protection) bool {
	if p == other || p.Key == "" || other.Key == "" {
		return p == other
	}
	arn, _ := client.KeyARN(ctx, p.Key)
	otherARN, _ := client.KeyARN(ctx, other.Key)
	return arn != "" && arn == otherARN
}

// Protections in the order of their strength.
const (
	withoutKey = iota
	underDefaultKey
	underOwnKey
)

// strength recognizes the default key by its ID too, if the caller may describe it.
func (p protection) strength(ctx context.Context, client *kmsclient.Client) int {
	if p.Type != secureString {
		return withoutKey
	}
	if p.Key == defaultParameterKey || strings.HasSuffix(p.Key, ":"+defaultParameterKey) {
		return underDefaultKey
	}
	var out struct{ KeyMetadata struct{ KeyManager string } }
	err := client.Call(ctx, "kms:DescribeKey", input{"KeyId": p.Key}, &out)
	if err == nil && out.KeyMetadata.KeyManager == "AWS" {
		return underDefaultKey
	}
	return underOwnKey
}

// checkProtection refuses a version that is less protected than an earlier one, unless the flags choose that or
// the caller has given up the default key. A move to a customer managed key is ordinary, and gets one warning.
func (c *parameterPut) checkProtection(ctx context.Context, std *cli.Streams, client *kmsclient.Client, current listedParameter, next protection) error {
	chosen := c.Key != nil || (c.Type != nil && *c.Type != secureString)
	if chosen || current.Version < 2 {
		return nil
	}
	earlier, changedBy, err := protectionsBefore(ctx, client, current)
	if err != nil {
		warnf(std, "could not check whether an earlier write changed the type or key, so pass %s if that is right: %w", next.flag(), err)
		return nil
	}
	if !slices.ContainsFunc(earlier, func(p protection) bool { return p != next }) {
		return nil
	}
	strength := next.strength(ctx, client)
	if strength == underOwnKey {
		warnOfNewKey(ctx, std, client, current, earlier, next)
		return nil
	}
	strongest := next
	for _, p := range earlier {
		if s := p.strength(ctx, client); s > strength {
			strongest, strength = p, s
		}
		if strength == underOwnKey {
			break
		}
	}
	if strongest == next {
		return nil
	}
	if strength == underDefaultKey { // every reader could decrypt it anyway
		if caller, err := client.Caller(ctx); err == nil && caller.Arn == changedBy {
			return nil
		}
	}
	return cli.Usagef("nothing was stored, because %s was once %s, and would now be %s.\nPass %s to protect it as before, or %s if you mean that",
		current.Name, strongest.describe(), next.describe(), strongest.flag(), next.flag())
}

// warnOfNewKey warns if the current version has moved to another customer managed key than the last one. Its
// users can read the next version.
func warnOfNewKey(ctx context.Context, std *cli.Streams, client *kmsclient.Client, current listedParameter, earlier []protection, next protection) {
	lastKey := protection{secureString, defaultParameterKey}
	if i := slices.IndexFunc(earlier, func(p protection) bool { return p.strength(ctx, client) == underOwnKey }); i >= 0 {
		lastKey = earlier[i]
	}
	if !lastKey.equals(ctx, client, next) {
		warnf(std, "version %d changed %s from %s to %s. If that was not intended, others may read this value: store a new one with %s",
			current.Version, current.Name, earlier[0].describe(), next.describe(), lastKey.flag())
	}
}

// protectionsBefore returns the different protections of the versions before the current one, newest first, and
// who made the last change of the protection.
func protectionsBefore(ctx context.Context, client *kmsclient.Client, current listedParameter) (earlier []protection, changedBy string, err error) {
	type version struct {
		listedParameter
		LastModifiedUser string
	}
	in := input{"Name": current.Name, "MaxResults": 50}
	for page, err := range kmsclient.Pages[struct{ Parameters []version }](ctx, client, "ssm:GetParameterHistory", in) {
		if err != nil {
			return nil, "", err
		}
		for _, v := range page.Parameters {
			p := protection{v.Type, v.Key}
			if v.Version <= current.Version && len(earlier) > 0 && p != earlier[len(earlier)-1] {
				changedBy = v.LastModifiedUser
			}
			if v.Version < current.Version {
				earlier = append(slices.DeleteFunc(earlier, func(other protection) bool { return other == p }), p)
			}
		}
	}
	slices.Reverse(earlier)
	return earlier, changedBy, nil
}
