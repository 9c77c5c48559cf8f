// Package callers asks a node who has recently used a key or a secret.
//
// Trust: the names in a response come from audit records, and must be printed as untrusted text.
package callers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// Days is how far back callers count as recent. It includes the last run of a monthly job.
	Days = 35
	// Timeout limits a lookup that somebody waits for. TimeoutAfterChange limits one that only adds
	// detail to a change that has been made.
	Timeout            = 15 * time.Second
	TimeoutAfterChange = 3 * time.Second
)

// Find returns the recent calls on a key or secret.
func Find(ctx context.Context, client *kmsclient.Client, arn string, timeout time.Duration) (*admin.GetKeyActivityResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	in := admin.GetKeyActivityRequest{KeyID: arn, Since: new(time.Now().UTC().AddDate(0, 0, -Days).Unix()), Interval: new("day")}
	out, err := client.Do(ctx, admin.GetKeyActivity, &in)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("the node did not search the audit log within %s", timeout)
	}
	return out, err
}

// Caveat says why there may be other callers. It is empty if the response is complete.
func Caveat(a *admin.GetKeyActivityResponse) string {
	since := a.Since.Format(time.RFC3339)
	var reasons []string
	switch {
	case a.Expired:
		reasons = append(reasons, "this node's audit log only reaches back to "+since, "audit.keep sets its retention")
	case a.Incomplete && !a.TimedOut:
		reasons = append(reasons, "the search only reaches back to "+since+", and this node lacks a part of the audit log since then")
	case a.TimedOut:
		reasons = append(reasons, "not all calls before "+since+" were read")
	}
	if a.MoreCallers {
		reasons = append(reasons, "there are more callers")
	}
	return strings.Join(reasons, "; ")
}
