package config

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// retentionPattern matches a limit in audit.keep: an age in days or a size.
var retentionPattern = lazyre.New(`^([1-9][0-9]{0,4})(d|MiB|GiB|TiB)$`)

// Retention parses the retention limits of the audit log.
func (c *Audit) Retention() (out store.Retention, err error) {
	for _, text := range c.Keep {
		m := retentionPattern.FindStringSubmatch(text)
		if m == nil {
			return out, fmt.Errorf("--audit-keep: %q is neither an age such as 400d nor a size such as 50GiB", text)
		}
		n, _ := strconv.ParseInt(m[1], 10, 64) // at most five digits, so it cannot fail
		twice := out.Bytes != 0
		if m[2] == "d" {
			twice, out.Age = out.Age != 0, time.Duration(n)*24*time.Hour
		} else {
			out.Bytes = n << map[string]int{"MiB": 20, "GiB": 30, "TiB": 40}[m[2]]
		}
		if twice {
			return out, errors.New("--audit-keep accepts at most one age and one size")
		}
	}
	return out, nil
}

// The targets of the audit log, as settings, metrics and messages name them.
const (
	TargetSyslog = "syslog"
	TargetBucket = "bucket"
	TargetStdout = "stdout"
)

// UnsentRefuse is the value of audit.unsent that rejects calls whose records cannot be sent.
const UnsentRefuse = "refuse"

// validateTargets validates the settings of the audit targets.
func (c *Audit) validateTargets() error {
	if c.Syslog != "" {
		if err := CheckAdvertised("--audit-syslog", c.Syslog); err != nil {
			return err
		}
	} else if c.SyslogRoots != "" || c.SyslogCert != "" {
		return errors.New("--audit-syslog-roots and --audit-syslog-cert require --audit-syslog")
	}
	if (c.SyslogCert == "") != (c.SyslogKey == "") {
		return errors.New("--audit-syslog-cert and --audit-syslog-key must be set together")
	}
	if c.Bucket != "" {
		if err := awss3.CheckURL(c.Bucket); err != nil {
			return fmt.Errorf("--audit-bucket: %w", err)
		}
	}
	if arn, ok := awstypes.ParseARN(c.DigestKey); c.DigestKey != "" && (!ok || arn.Service != "kms" || !awstypes.ValidRegion(arn.Region)) {
		return errors.New("--audit-digest-key must be a key ARN or an alias ARN")
	}
	configured := map[string]bool{TargetSyslog: c.Syslog != "", TargetStdout: c.Stdout}
	for _, name := range c.Await {
		if !configured[name] {
			return fmt.Errorf("--audit-await: %q is not syslog or stdout, or that target is not configured", name)
		}
	}
	if len(c.Await) > 0 && (c.AwaitLimit <= 0 || c.AwaitLimit > maxAwait) {
		return errors.New("--audit-await-limit must be more than 0s and at most 10s")
	}
	return nil
}

// maxAwait limits audit.await-limit, because clients have their own timeouts.
const maxAwait = 10 * time.Second

// NewSyslog returns the syslog target for the node with the given name.
func (c *Audit) NewSyslog(name string, now func() time.Time) *delivery.Syslog {
	return delivery.NewSyslog(delivery.SyslogConfig{
		Address: c.Syslog, CA: c.SyslogRoots, Cert: c.SyslogCert, Key: c.SyslogKey, Host: name, Urgent: slices.Contains(c.Await, TargetSyslog), Now: now,
	})
}

// OpenBucket opens the store that audit.bucket names, without contacting it.
func (c *Audit) OpenBucket(ctx context.Context) (*awss3.Store, error) {
	return c.env.OpenBucket(ctx, c.Bucket)
}

// Check tests whether the targets would accept records.
func (c *Audit) Check(ctx context.Context) error {
	if c.Syslog != "" {
		if err := c.NewSyslog("", time.Now).Check(ctx); err != nil {
			return fmt.Errorf("cannot send audit records to %s: %w", c.Syslog, err)
		}
	}
	if c.Bucket == "" {
		return nil
	}
	s, err := c.OpenBucket(ctx)
	if err == nil {
		err = c.env.AsService(func() error { return s.CheckPut(ctx) })
	}
	if err != nil {
		return fmt.Errorf("cannot send audit records to %s: %w", c.Bucket, err)
	}
	return nil
}
