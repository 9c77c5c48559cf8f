package keycmd

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/internal/client/callers"
	"github.com/kmsd/kmsd/wire/admin"
)

type caller admin.KeyCaller

// uses counts the calls that need an enabled key. Lookups, such as those of key show, do not count.
func (c caller) uses() (calls int, succeeded bool) {
	for _, op := range c.Operations {
		if op.Cryptographic || op.Operation == "GetPublicKey" {
			calls += op.Calls
			succeeded = succeeded || op.Calls > op.Errors
		}
	}
	return calls, succeeded
}

func (c caller) String() string {
	calls, succeeded := c.uses()
	use := "no successful use"
	if !c.LastUse.IsZero() {
		use = "last use " + c.LastUse.Format(time.RFC3339)
	} else if succeeded {
		use = "reads the public key"
	}
	return fmt.Sprintf("%s (calls: %d, %s)", c.Principal, calls, use)
}

type callerList struct {
	partialList[caller]
	label string
}

func (k *key) findCallers(ctx context.Context, timeout time.Duration) callerList {
	list := callerList{partialList[caller]{Items: []caller{}}, "Callers"}
	out, err := callers.Find(ctx, k.client, k.ARN, timeout)
	if list.failed(err) {
		return list
	}
	list.Incomplete = callers.Caveat(out)
	if !out.Truncated && !out.Incomplete { // otherwise the caveat states the period
		list.label = fmt.Sprintf("Callers, %d days", callers.Days)
	}
	for _, c := range out.Callers {
		list.Items = append(list.Items, caller(c))
	}
	return list
}

// rows lists every successful caller, because the rarest is the one that people forget.
func (l *callerList) rows() [][]string {
	var successful, failed []caller
	for _, c := range l.Items {
		if calls, succeeded := c.uses(); succeeded {
			successful = append(successful, c)
		} else if calls > 0 {
			failed = append(failed, c)
		}
	}
	shown := partialList[caller]{Items: append(successful, failed...), Incomplete: l.Incomplete}
	return shown.rowsUpTo(max(len(successful), maxShown), l.label)
}
