package keylist

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// A column is a value of the request's member "sort". Its text is empty if the key has no value.
type column struct {
	action string
	text   func(*admin.InventoryKey) string
}

const describeKey = "kms:DescribeKey"

var columns = map[string]column{
	"keyId":        {"", func(k *admin.InventoryKey) string { return k.KeyID }},
	"alias":        {"kms:ListAliases", func(k *admin.InventoryKey) string { return strings.ToLower(cmp.Or(k.Aliases...)) }},
	"description":  {describeKey, func(k *admin.InventoryKey) string { return strings.ToLower(k.Description) }},
	"state":        {describeKey, func(k *admin.InventoryKey) string { return k.State }},
	"keySpec":      {describeKey, func(k *admin.InventoryKey) string { return k.KeySpec }},
	"keyUsage":     {describeKey, func(k *admin.InventoryKey) string { return k.KeyUsage }},
	"origin":       {describeKey, func(k *admin.InventoryKey) string { return k.Origin }},
	"created":      {describeKey, func(k *admin.InventoryKey) string { return timeText(k.Created) }},
	"validTo":      {describeKey, func(k *admin.InventoryKey) string { return timeText(k.ValidTo) }},
	"deletionDate": {describeKey, func(k *admin.InventoryKey) string { return timeText(k.DeletionDate) }},
	"lastUsed":     {"kms:GetKeyLastUsage", func(k *admin.InventoryKey) string { return timeText(k.LastUsed) }},
	"nextRotation": {"kms:GetKeyRotationStatus", func(k *admin.InventoryKey) string { return timeText(k.NextRotation) }},
	"lastRotation": {"kms:ListKeyRotations", func(k *admin.InventoryKey) string { return timeText(k.LastRotation) }},
	"tags":         {ReadTags, firstTag},
}

func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("20060102150405.000")
}

func firstTag(k *admin.InventoryKey) string {
	if len(k.Tags) == 0 {
		return ""
	}
	return strings.ToLower(k.Tags[0].Key + "=" + k.Tags[0].Value)
}

// sortKeys gives all keys the order that the server gives a batch, and counts those that lack the column's action.
func sortKeys(all *response, in *request) {
	if in.Sort == nil {
		return
	}
	type entry struct {
		text string
		key  *admin.InventoryKey
	}
	column, entries, denied := columns[*in.Sort], make([]entry, len(all.Keys)), 0
	for i := range all.Keys {
		k := &all.Keys[i]
		entries[i] = entry{column.text(k), k}
		if slices.Contains(k.Denied, column.action) {
			denied++
		}
	}
	if denied > all.Unreadable[column.action] {
		all.Unreadable[column.action] = denied
	}
	descending := in.Descending != nil && *in.Descending
	slices.SortFunc(entries, func(a, b entry) int {
		order := strings.Compare(a.text, b.text)
		if descending || a.text == "" || b.text == "" { // keys without a value come last
			order = -order
		}
		if order == 0 {
			return strings.Compare(a.key.KeyID, b.key.KeyID)
		}
		return order
	})
	sorted := make([]admin.InventoryKey, len(entries))
	for i, e := range entries {
		sorted[i] = *e.key
	}
	all.Keys = sorted
}
