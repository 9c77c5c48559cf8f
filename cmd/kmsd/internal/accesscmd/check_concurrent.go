package accesscmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// maxChecks is how many resources are checked at once. Each check makes up to about ten calls at once.
const maxChecks = 8

// each checks resources concurrently, and collects the findings in the resources' order. Each check gets its
// own checker, with a share of c.limit.
func (c *checker) each(resources []string, check func(c *checker, resource string) error) {
	parts, _ := kmsclient.ReadEach(c.limit, resources, func(resource string) (*checker, error) {
		part := &checker{identity: c.identity, limit: max(1, c.limit/len(resources)), versionsTurn: c.versionsTurn, isPart: true}
		part.warnUnchecked(resource, check(part, resource))
		return part, nil
	})
	for _, part := range parts {
		c.warnings = append(c.warnings, part.warnings...)
		for _, line := range part.notes {
			c.note("%s", line)
		}
	}
}

// note prints a line, or keeps it until the earlier resources are checked.
func (c *checker) note(format string, args ...any) {
	if c.isPart {
		c.notes = append(c.notes, fmt.Sprintf(format, args...))
		return
	}
	c.identity.session.note(format, args...)
}

// listVersions reads the labeled versions of a secret, which fit on one page. The checks take turns, because
// ListSecretVersionIds has a quota of 50 calls a second.
func (c *checker) listVersions(ctx context.Context, region, secret string, out any) error {
	c.versionsTurn <- struct{}{}
	defer func() { <-c.versionsTurn }()
	return c.session.InRegion(region).Call(ctx, "secretsmanager:ListSecretVersionIds", input{"SecretId": secret, "MaxResults": 100}, out)
}
