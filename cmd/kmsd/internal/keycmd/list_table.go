package keycmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// pipedRows returns the list for scripts. Its columns are fixed, unless --sort asks for the last rotation.
func (c *keyListCmd) pipedRows(keys []admin.InventoryKey) [][]string {
	rows := [][]string{{"KEY ID", "ALIASES", "STATE", "SPEC", "USAGE", "LAST USED", "LAST ROTATED", "NEXT ROTATION", "DELETION", "TAGS", "DESCRIPTION"}}
	for i := range keys {
		rows = append(rows, keyRow(&keys[i]))
	}
	if c.Sort != "lastRotation" {
		column := slices.Index(rows[0], "LAST ROTATED")
		for i, row := range rows {
			rows[i] = slices.Delete(row, column, column+1)
		}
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
	return []string{
		k.KeyID, cell("kms:ListAliases", strings.Join(k.Aliases, ",")), described(k.State), described(k.KeySpec), described(k.KeyUsage),
		cell("kms:GetKeyLastUsage", cmp.Or(dateOf(k.LastUsed), "never")), cell("kms:ListKeyRotations", dateOf(k.LastRotation)),
		cell("kms:GetKeyRotationStatus", dateOf(k.NextRotation)),
		described(dateOf(k.DeletionDate)), cell("kms:ListResourceTags", strings.Join(tagsOf(k), ",")), described(k.Description),
	}
}

// A keyColumn is a cell of the list on a terminal, with the permission that it needs.
type keyColumn struct {
	shown                bool
	header, action, text string
}

func (c *keyListCmd) terminalColumns(k *admin.InventoryKey) []keyColumn {
	const describe = "kms:DescribeKey"
	var names []string
	for _, alias := range k.Aliases {
		names = append(names, cli.KeyName(alias))
	}
	state := cli.KeyWord(k.State)
	if !k.DeletionDate.IsZero() {
		state += " on " + dateOf(k.DeletionDate)
	}
	return slices.DeleteFunc([]keyColumn{
		{true, "NAME", "", cmp.Or(strings.Join(names, ", "), k.KeyID)},
		{c.Sort == "keyId", "KEY ID", "", k.KeyID},
		{true, "TYPE", describe, cli.KeyType(k.KeySpec, k.KeyUsage)},
		{true, "STATE", describe, state},
		{true, "LAST USED", "kms:GetKeyLastUsage", cmp.Or(dateOf(k.LastUsed), "never")},
		{true, "LAST ROTATED", "kms:ListKeyRotations", dateOf(k.LastRotation)},
		{c.Sort == "nextRotation" || c.Rotation != nil, "NEXT ROTATION", "kms:GetKeyRotationStatus", dateOf(k.NextRotation)},
		{c.Sort == "origin" || len(c.Origin) > 0, "ORIGIN", describe, cli.KeyWord(k.Origin)},
		{c.Sort == "created", "CREATED", describe, dateOf(k.Created)},
		{c.Sort == "tags" || len(c.Tag) > 0, "TAGS", "kms:ListResourceTags", strings.Join(tagsOf(k), ", ")},
		{c.Sort == "description" || c.Search != "", "DESCRIPTION", describe, k.Description},
	}, func(column keyColumn) bool { return !column.shown })
}

// terminalRows returns the list for a terminal. It says "(denied)" only once for adjacent cells.
func (c *keyListCmd) terminalRows(keys []admin.InventoryKey) [][]string {
	rows := make([][]string, 1+len(keys))
	for _, column := range c.terminalColumns(new(admin.InventoryKey)) {
		rows[0] = append(rows[0], column.header)
	}
	for i, k := range keys {
		denial := "(denied)"
		for _, column := range c.terminalColumns(&k) {
			if slices.Contains(k.Denied, column.action) {
				rows[1+i] = append(rows[1+i], denial)
				denial = ""
				continue
			}
			rows[1+i] = append(rows[1+i], cmp.Or(column.text, "-"))
			denial = "(denied)"
		}
	}
	return rows
}

func tagsOf(k *admin.InventoryKey) (tags []string) {
	for _, tag := range k.Tags {
		tags = append(tags, tag.Key+"="+tag.Value)
	}
	return tags
}

func dateOf(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.DateOnly)
}

// printKeyNotes says why the list may not be what the flags asked for.
func printKeyNotes(w io.Writer, all *admin.ListKeyInventoryResponse, terminal bool) error {
	var notes []string
	if hidden := all.Unreadable["kms:DescribeKey"]; hidden > 0 && terminal {
		notes = append(notes, "Not shown: "+plural.Counted(hidden, "key")+" that you may not see. --json lists their names.")
		maps.DeleteFunc(all.Unreadable, func(_ string, keys int) bool { return keys <= hidden })
	}
	for _, action := range slices.Sorted(maps.Keys(all.Unreadable)) {
		notes = append(notes, fmt.Sprintf("%s is denied on %s, so the search, filters and order did not see what it returns.",
			action, plural.Counted(all.Unreadable[action], "key")))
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
