package accesscmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// splitKeyPrefixes separates the values of --key or --remove-key. An explicit alias is a key, even with a final slash.
func splitKeyPrefixes(names []string) (keys, prefixes []string) {
	for _, name := range names {
		isAlias := strings.HasPrefix(name, awstypes.AliasPrefix) || strings.Contains(name, ":"+awstypes.AliasPrefix)
		if !isAlias && (strings.HasSuffix(name, "/") || strings.HasSuffix(name, rights.AnyBelow)) {
			prefixes = append(prefixes, name)
		} else {
			keys = append(keys, name)
		}
	}
	return keys, prefixes
}

// keyPrefixEntry returns the entry in rights for a prefix of keys. It also takes such an entry, as show prints it.
func (s *session) keyPrefixEntry(_ context.Context, name string) (string, error) {
	if rights.KeyPrefixARN.MatchString(name) && strings.Contains(name, ":"+s.account+":") {
		return name, ownership.Check(rights.KeyPrefixOf(name).Name)
	}
	if err := ownership.Check(name); err != nil {
		return "", cli.Usagef("%w", err)
	}
	if strings.HasPrefix(name, awstypes.AliasPrefix) {
		return "", cli.Usagef("write the prefix without alias/")
	}
	return s.toARN("kms", "key/", name) + "*", nil
}

// findKeyPrefix is keyPrefixEntry for --key. It refuses the name of a key, because the user may have meant only that.
// With --exact, a key's name decides nothing.
func (s *session) findKeyPrefix(ctx context.Context, name string) (string, error) {
	if !s.isExact && strings.HasSuffix(name, "/") && !strings.HasPrefix(name, "arn:") {
		switch _, _, err := s.findKey(ctx, name); {
		case err == nil:
			return "", cli.Usagef("a key has that name. For that key, write alias/%s. For the prefix, first rename the key", name)
		case kmsclient.Code(err) != awstypes.CodeNotFound && ownership.Check(name) == nil:
			return "", err
		}
	}
	return s.keyPrefixEntry(ctx, name)
}

// checkRemovedPrefixes refuses a prefix in --remove-key that is the name of a key. A held prefix wins over such a key, so
// that nobody can prevent a removal by naming a key.
func (s *session) checkRemovedPrefixes(ctx context.Context, names []string, held rights.Set) error {
	for _, name := range names {
		if entry, _ := s.keyPrefixEntry(ctx, name); slices.Contains(held.KeyPrefixes, entry) {
			continue
		}
		if _, err := s.findKeyPrefix(ctx, name); err != nil {
			return fmt.Errorf("--remove-key %s: %w", name, err)
		}
	}
	return nil
}

// keyPrefixRemoval resolves the value of a flag, which removes a prefix and the prefixes below it.
func (s *session) keyPrefixRemoval(ctx context.Context, flag, name string) (removal, error) {
	prefix, err := s.keyPrefixEntry(ctx, name)
	if err != nil {
		return removal{}, fmt.Errorf("%s %s: %w", flag, name, err)
	}
	removes := func(entry string) bool { return covers(prefix, entry) }
	overlaps := s.inAnyRegion(name, func(entry string) bool { return removes(entry) || covers(entry, prefix) })
	return removal{flag, name, prefix, removes, overlaps, heldElsewhere}, nil
}

// checkKeyPrefix warns of keys that have a name below a prefix, but not its tag. It leaves the key policies unchecked,
// because there can be thousands.
func (c *checker) checkKeyPrefix(ctx context.Context, entry string) {
	p := rights.KeyPrefixOf(entry)
	s := c.session.inRegion(p.Region)
	if s.isDenied(ctx, "kms:ListKeys", "*") {
		return
	}
	switch untagged, err := s.unownedKeys(ctx, p, 1); {
	case err != nil:
		c.warn("could not check the tags of the keys below %s: %s", p.Name, firstLine(err))
	case len(untagged.Keys) > 0:
		c.warn("the right to %s follows the tag %s, and so leaves out %s with a name below it, such as %s. See kmsd key show",
			c.session.prefixName(p), ownership.Tag, plural.Counted(untagged.Total, "key"), cli.KeyName(aliasUnder(p, untagged.Keys[0])))
	}
}
