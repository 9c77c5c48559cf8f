package keycmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/callers"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// erasures are those of a key, or of all keys that have had a name.
type erasures struct {
	partialList[admin.KeyErasure]
	denied bool
}

func findErasures(ctx context.Context, client *kmsclient.Client, name string) erasures {
	ctx, cancel := context.WithTimeout(ctx, callers.Timeout)
	defer cancel()
	if arn, ok := awstypes.ParseARN(name); ok {
		client = client.InRegion(arn.Region)
	}
	out, err := client.Do(ctx, admin.ListKeyErasures, &admin.ListKeyErasuresRequest{KeyID: kmsclient.KeyID(name)})
	found := erasures{emptyList[admin.KeyErasure](), kmsclient.CauseOf(err) == kmsclient.AccessDenied}
	if !found.failed(err) {
		found.Items, found.Incomplete = out.Erasures, out.Incomplete
	}
	return found
}

// showErased prints the erasures for a name that DescribeKey has refused. The command still fails, because scripts use
// it to test whether a key exists.
func (c *showCmd) showErased(ctx context.Context, std *cli.Streams, client *kmsclient.Client, refusal error) error {
	found := findErasures(ctx, client, c.Key)
	if len(found.Items) == 0 {
		if found.Incomplete == "" || found.denied {
			return refusal
		}
		return fmt.Errorf("%w\nIt is unknown whether such a key was erased: %s", refusal, found.Incomplete)
	}
	t := new(table)
	found.addTo(t, "")
	// After a denial, the name may belong to a later key.
	if kmsclient.CauseOf(refusal) == kmsclient.KeyNotFound && !slices.ContainsFunc(found.Items, func(e admin.KeyErasure) bool { return e.KeyState != "" }) {
		refusal = refusef("the key %s no longer exists", c.Key)
	}
	return cmp.Or(c.List(std, shownKey{Erasures: found}, t.finish()), refusal)
}

// addTo adds the erasures to a table, which already describes the key with the ARN shown, if that is not empty.
func (l erasures) addTo(t *table, shown string) {
	for _, e := range l.Items {
		if e.KeyARN == shown {
			addErasure(t, e)
		}
	}
	for _, e := range l.Items {
		if e.KeyARN == shown {
			continue
		}
		label := "Key"
		if len(t.rows) > 0 {
			label = "Earlier key"
		}
		t.add(label, e.KeyARN)
		switch {
		case e.KeyState != "":
			t.add("State", e.KeyState)
		case e.Prefix == nil:
			t.add("Prefix", admin.Unknown)
		default:
			t.add("Prefix", cmp.Or(*e.Prefix, "none"))
		}
		addErasure(t, e)
	}
	switch {
	case l.failure != "" && !l.denied:
		t.skip("erasures", l.failure)
	case len(l.Items) > 0 && l.Incomplete != "":
		t.add("Other erasures", "unknown: "+l.Incomplete)
	}
}

var (
	erasureLabels = map[string]string{
		admin.ErasureRequested: "Deletion requested", admin.ErasureCanceled: "Deletion canceled",
		admin.ErasureDestroyed: "Destroyed", admin.ErasureRestored: "Restored",
	}
	restoredBy = map[string]string{
		admin.RestoredAlone:              "a restore of this key",
		admin.RestoredKeepingRevocations: "a rollback with --keep-revocations, as pending deletion",
		admin.RestoredUndoingRevocations: "a rollback with --undo-revocations",
	}
)

func addErasure(t *table, e admin.KeyErasure) {
	for _, event := range e.Events {
		t.add(erasureLabels[event.Kind], eventText(event))
	}
	if e.Restored != admin.Yes {
		t.add("Restored", e.Restored)
	}
	backups := e.Backups.Held
	switch {
	case e.KeyState != "":
		backups = "as long as the key exists, and until they expire"
	case e.Backups.Reason != "":
		backups += ": " + e.Backups.Reason
	case !e.Backups.Until.IsZero():
		backups = "until " + e.Backups.Until.Format(time.RFC3339)
	}
	t.add("In kmsd's backups", backups)
}

func eventText(e admin.ErasureEvent) string {
	if e.Time.IsZero() {
		return "unknown when: no audit record was found"
	}
	text := e.Time.Format(time.RFC3339)
	if by := cmp.Or(e.By, restoredBy[e.How]); by != "" {
		text += " by " + by
	}
	return text + ", audit event " + e.EventID
}
