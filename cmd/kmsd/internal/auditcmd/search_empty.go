package auditcmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/admin"
)

// A search that cannot find anything must not look like an absence of calls.

// setPeriod adds --since and --until to a request.
func (c *auditSearchCmd) setPeriod(in *admin.SearchAuditRequest) (err error) {
	now := time.Now()
	if in.Since, err = bound(c.Since, now, false); err != nil {
		return cli.Usagef("--since: %w", err)
	}
	if in.Until, err = bound(c.Until, now, true); err != nil {
		return cli.Usagef("--until: %w", err)
	}
	if in.Since != nil && in.Until != nil && *in.Since > *in.Until {
		return cli.Usagef("--since (%s) is after --until (%s): give --since the earlier time", formatBound(*in.Since), formatBound(*in.Until))
	}
	return nil
}

// bound returns the time in the format of a request, or nil if it is not set.
func bound(m cli.TimeArg, now time.Time, end bool) (*int64, error) {
	seconds, err := m.Seconds(now, end)
	if err != nil || m == "" {
		return nil, err
	}
	return &seconds, nil
}

const timeWithZone = time.DateTime + " MST"

func formatBound(seconds int64) string { return time.Unix(seconds, 0).Format(timeWithZone) }

// clockMargin is how far this machine's clock may be behind the nodes'.
const clockMargin = 5 * time.Minute

// checkPeriodHasBegun is for a search that has found nothing. Before that, a future period is no mistake, because
// a node whose clock was ahead has such records.
func checkPeriodHasBegun(in *admin.SearchAuditRequest) error {
	if in.Since != nil && *in.Since > time.Now().Add(clockMargin).Unix() {
		return cli.Usagef("--since (%s) is in the future: check the date and the time zone", formatBound(*in.Since))
	}
	return nil
}

// reportUnknown applies reportUnknownName to each resource, principal or account that appears in no record at all.
// It reports nothing if its own search fails.
func (c *auditSearchCmd) reportUnknown(ctx context.Context, std *cli.Streams) error {
	for _, given := range []struct {
		noun, name string
		filter     auditFilter
	}{
		{"key", c.Key, auditFilter{Key: c.Key}},
		{"secret", c.Secret, auditFilter{Secret: c.Secret}},
		{"parameter", c.Parameter, auditFilter{Parameter: c.Parameter}},
		{"principal", c.Principal, auditFilter{Principal: c.Principal}},
		{"user", c.User, auditFilter{User: c.User}},
		{"subject", c.Subject, auditFilter{Subject: c.Subject}},
		{"verified email address", c.Email, auditFilter{Email: c.Email}},
		{"issuer", strings.TrimSuffix(c.Issuer, "/"), auditFilter{Issuer: c.Issuer}}, // a URL's final slash is no pattern
		{"Region", c.Region, auditFilter{Region: c.Region}},
		{"account", c.Account, auditFilter{Account: c.Account}},
	} {
		if given.name == "" {
			continue
		}
		next, err := c.pages(ctx, std, given.filter.request())
		if err != nil || !next.isEmpty() {
			continue
		}
		if err := reportUnknownName(std, given.noun, given.name); err != nil {
			return err
		}
	}
	return nil
}

// reportUnknownName refuses a pattern, and says of another name that it may be a typo.
func reportUnknownName(std *cli.Streams, noun, name string) error {
	if isPattern(name) {
		return cli.Usagef("no record that was searched has the %s %q, and a search takes no prefix or pattern: give one whole name, "+
			"or leave out the filter and select from the output of --json", noun, name)
	}
	_, err := fmt.Fprintf(std.Err, "No audit record mentions the %s %q.\n", noun, name)
	return err
}

// isPattern reports whether a name would select several in other commands or in a policy.
func isPattern(name string) bool { return strings.HasSuffix(name, "/") || strings.Contains(name, "*") }
