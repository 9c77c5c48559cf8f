package backupfile

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Listing is what "kmsd backup verify --list" adds: the accounts, keys, secrets and parameters
// of a backup.
type Listing struct {
	Accounts []listedAccount `json:"accounts"`
	Keys     []listedKey     `json:"keys"`
	Values   []listedValue   `json:"secretsAndParameters,omitempty"`
	// KMIPObjects are the ARNs of the KMIP objects.
	KMIPObjects []string `json:"kmipObjects,omitempty"`
}

type listedValue struct {
	ARN      string `json:"arn"`
	Versions int    `json:"versions"`
}

type listedAccount struct {
	ID     string `json:"accountId"`
	Status string `json:"status"`
	Keys   int    `json:"keys"`
}

type listedKey struct {
	ARN         string            `json:"keyArn"`
	State       awstypes.KeyState `json:"keyState"`
	Created     time.Time         `json:"created"`
	Materials   int               `json:"materials"` // materials whose secret is in the backup
	Aliases     []string          `json:"aliases,omitempty"`
	Description string            `json:"description,omitempty"`
}

// List returns the accounts, sorted by ID, and the other resources, sorted by ARN.
func List(state *fsm.Snapshot) *Listing {
	materials, aliases, keys := map[string]int{}, map[string][]string{}, map[string]int{}
	for m := range state.EachMaterial() {
		if m.Present() {
			materials[m.Owner()]++
		}
	}
	for a := range state.EachAlias() {
		arn := awstypes.KeyARN(a.Region, a.Account, a.KeyID)
		aliases[arn] = append(aliases[arn], a.Name)
	}
	out := &Listing{Keys: make([]listedKey, 0, state.Keys())}
	for k := range state.EachKey() {
		arn := k.ARN()
		slices.Sort(aliases[arn])
		out.Keys = append(out.Keys, listedKey{arn, k.State, time.UnixMilli(k.Created).UTC(), materials[k.MaterialOwner()], aliases[arn], k.Description})
		keys[k.Account]++
	}
	for a := range state.EachAccount() {
		out.Accounts = append(out.Accounts, listedAccount{a.ID, a.Status, keys[a.ID]})
	}
	slices.SortFunc(out.Accounts, func(a, b listedAccount) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(out.Keys, func(a, b listedKey) int { return strings.Compare(a.ARN, b.ARN) })
	out.Values = listValues(state)
	for o := range state.EachKMIPObject() {
		out.KMIPObjects = append(out.KMIPObjects, o.ARN())
	}
	slices.Sort(out.KMIPObjects)
	return out
}

func listValues(state *fsm.Snapshot) (out []listedValue) {
	for s := range state.EachSecret() {
		out = append(out, listedValue{s.ARN(), len(state.View().SecretVersions(s))})
	}
	for p := range state.EachParameter() {
		out = append(out, listedValue{p.ARN(), len(p.Versions())})
	}
	slices.SortFunc(out, func(a, b listedValue) int { return strings.Compare(a.ARN, b.ARN) })
	return out
}

// Print writes the tables. Aliases and description share the last column, which is not padded:
// one long description must not widen every line.
func (l *Listing) Print(std *cli.Streams) error {
	rows := [][]string{{}, {"ACCOUNT", "STATUS", "KEYS"}}
	for _, a := range l.Accounts {
		rows = append(rows, []string{a.ID, a.Status, strconv.Itoa(a.Keys)})
	}
	rows = append(rows, []string{}, []string{"KEY", "STATE", "CREATED", "MATERIALS", "ALIASES AND DESCRIPTION"})
	for _, k := range l.Keys {
		names := k.Aliases
		if k.Description != "" {
			names = append(slices.Clip(names), strconv.Quote(k.Description))
		}
		rows = append(rows, []string{k.ARN, string(k.State), k.Created.Format(time.RFC3339), strconv.Itoa(k.Materials), strings.Join(names, " ")})
	}
	if len(l.Values) > 0 {
		rows = append(rows, []string{}, []string{"VERSIONS", "SECRET OR PARAMETER"})
	}
	for _, v := range l.Values {
		rows = append(rows, []string{strconv.Itoa(v.Versions), v.ARN})
	}
	if len(l.KMIPObjects) > 0 {
		rows = append(rows, []string{}, []string{"KMIP OBJECT"})
	}
	for _, arn := range l.KMIPObjects {
		rows = append(rows, []string{arn})
	}
	return std.Table(rows...)
}
