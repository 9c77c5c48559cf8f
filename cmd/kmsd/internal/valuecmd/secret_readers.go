package valuecmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/callers"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

type secretReader struct {
	Caller   string         `json:"caller"`
	LastRead kmsclient.Time `json:"lastRead"`
}

// recentReaders says who would miss a secret.
type recentReaders struct {
	Readers []secretReader `json:"readers"`
	// Incomplete says why there may be others.
	Incomplete string `json:"readersIncomplete,omitempty"`
	// LastDay comes from the secret itself, so it needs no access to the audit log.
	LastDay kmsclient.Time `json:"lastAccessedDate,omitzero"`

	denied bool
}

func findReaders(ctx context.Context, client *kmsclient.Client, name string, timeout time.Duration) recentReaders {
	r := recentReaders{Readers: []secretReader{}}
	secret, describeErr := describeSecret(ctx, client, name)
	if describeErr == nil {
		name = secret.ARN
		r.LastDay = secret.LastAccessedDate
	}
	err := r.find(ctx, client, name, timeout)
	if describeErr != nil && len(r.Readers) == 0 { // only the full ARN finds them
		err = describeErr
	}
	r.denied = kmsclient.CauseOf(err) == kmsclient.AccessDenied
	if err != nil {
		r.Incomplete, _, _ = strings.Cut(err.Error(), "\n")
	}
	return r
}

func (r *recentReaders) find(ctx context.Context, client *kmsclient.Client, arn string, timeout time.Duration) error {
	out, err := callers.Find(ctx, inRegionOfSecret(client, arn), arn, timeout)
	if err != nil {
		return err
	}
	r.Incomplete = callers.Caveat(out)
	for _, c := range out.Callers {
		if !c.LastUse.IsZero() {
			r.Readers = append(r.Readers, secretReader{readerName(c), kmsclient.Time{Time: c.LastUse}})
		}
	}
	return nil
}

func readerName(c admin.KeyCaller) string {
	name := c.Principal
	if awstypes.ValidAccount(name) {
		name = "account " + name
	}
	switch { // the brackets keep a user's name from passing for an address or a subject
	case c.Email != "":
		name += " <" + c.Email + ">"
	case c.Subject != "":
		name += " [" + c.Subject + "]"
	case c.UserName != "":
		name += " (" + c.UserName + ")"
	}
	if c.InvokedBy != "" {
		name += " via " + c.InvokedBy
	}
	return name
}

func (r recentReaders) print(ctx context.Context, std *cli.Streams, client *kmsclient.Client) {
	rows := [][]string{{"RECENT READER", "LAST READ"}}
	for _, reader := range r.Readers {
		rows = append(rows, []string{reader.Caller, reader.LastRead.String()})
	}
	switch {
	case len(r.Readers) > 0:
		std.ShowNames(ctx, client, rows[1:], 0)
		_ = std.ErrTable(rows...) // there is nowhere to report this error
		if r.Incomplete == "" {
			fmt.Fprintf(std.Err, "These are all readers of the last %d days.\n", callers.Days)
		}
	case !r.LastDay.IsZero():
		fmt.Fprintf(std.Err, "The secret was last read on %s.\n", r.LastDay.Format(time.DateOnly))
	case r.Incomplete == "":
		fmt.Fprintf(std.Err, "The audit log has no read of the secret in the last %d days.\n", callers.Days)
	}
	if r.denied && std.ErrOnTerminal() {
		fmt.Fprintln(std.Err, "Its readers are not listed, because you may not search the audit log.")
	} else if r.Incomplete != "" {
		warnf(std, "could not list all readers: %s\nAn auditor can run: kmsd audit search --operation GetSecretValue --secret NAME", r.Incomplete)
	}
}
