package admincmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/node"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

func keyRows(keys []admin.InventoryKey) [][]string {
	rows := [][]string{{"KEY ID", "ALIASES", "STATE", "SPEC", "USAGE", "LAST USED", "NEXT ROTATION", "DELETION", "TAGS", "DESCRIPTION"}}
	for i := range keys {
		rows = append(rows, keyRow(&keys[i]))
	}
	return rows
}

func keyRow(k *admin.InventoryKey) []string {
	cell := func(action, text string) string {
		if slices.Contains(k.Denied, action) {
			return "(denied)"
		}
		return cmp.Or(text, "-")
	}
	described := func(text string) string { return cell("kms:DescribeKey", text) }
	var tags []string
	for _, tag := range k.Tags {
		tags = append(tags, tag.Key+"="+tag.Value)
	}
	return []string{
		k.KeyID, cell("kms:ListAliases", strings.Join(k.Aliases, ",")), described(k.State), described(k.KeySpec), described(k.KeyUsage),
		cell("kms:GetKeyLastUsage", cmp.Or(dateOf(k.LastUsed), "never")), cell("kms:GetKeyRotationStatus", dateOf(k.NextRotation)),
		described(dateOf(k.DeletionDate)), cell("kms:ListResourceTags", strings.Join(tags, ",")), described(k.Description),
	}
}

func dateOf(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.DateOnly)
}

// printKeyNotes says why the list may not be what the flags asked for.
func printKeyNotes(w io.Writer, all *admin.ListKeyInventoryResponse) error {
	var notes []string
	for _, action := range slices.Sorted(maps.Keys(all.Unreadable)) {
		notes = append(notes, fmt.Sprintf("%s is denied on %s, so the search, filters and order did not see what it returns.",
			action, node.Counted(all.Unreadable[action], "key")))
	}
	if all.Partial {
		notes = append(notes, "The keys were examined in batches, and are sorted only within each batch.")
	}
	if all.NextMarker != "" {
		notes = append(notes, "There may be more keys: raise --limit.")
	}
	for _, note := range notes {
		if err := safetext.Fprintf(w, "%s\n", note); err != nil {
			return err
		}
	}
	return nil
}
