package keycmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/callers"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

type showCmd struct{ oneKey }

// Run describes the key, and the erasures of all keys that have had its name, as far as the caller's permissions allow.
func (c *showCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	k, err := c.openWith(ctx, std, client)
	if cause := kmsclient.CauseOf(err); cause == kmsclient.KeyNotFound || cause == kmsclient.AccessDenied {
		return c.showErased(ctx, std, client, err)
	}
	if err != nil {
		return err
	}
	checked := sayIfSlow(std, "who and what uses "+c.Key)
	found := make(chan erasures)
	go func() { found <- findErasures(ctx, client, c.Key) }()
	d := k.details(ctx, callers.Timeout)
	erased := <-found
	checked()
	t := d.describe(std.OnTerminal())
	erased.addTo(t, d.ARN)
	return cmp.Or(ctx.Err(), c.List(std, shownKey{d, erased}, t.finish()))
}

// shownKey is the output of --json. It has no details if the key cannot be described.
type shownKey struct {
	*details
	Erasures erasures `json:"erasures"`
}

// rows returns the whole description.
func (d *details) rows(terminal bool) [][]string { return d.describe(terminal).finish() }

func (d *details) describe(terminal bool) *table {
	t := d.newTable(terminal)
	t.add("Key", d.ARN)
	t.addList("Aliases", t.named(d.Aliases.Items), d.Aliases.gap)
	d.Owner.addTo(t)
	d.addMetadata(t)
	t.addFact("Rotation", d.Rotation.String(), d.rotationGap)
	if d.canRotate() {
		t.addFact("Last rotated", d.LastRotation.String(), d.LastRotation.gap)
	}
	if len(d.Retired.Items) > 0 {
		t.addLines("Retired material", texts(d.Retired.Items), maxShown, gap{})
	}
	if len(d.Replicas.Items) > 0 {
		t.addList("Replicas", texts(d.Replicas.Items), d.Replicas.gap)
	}
	d.addTags(t)
	d.addShares(t)
	d.addUse(t)
	if len(d.Replicas.Items) > 0 {
		t.unlisted = append(t.unlisted, "who can use the same key in other Regions")
	}
	return t
}

func (d *details) addMetadata(t *table) {
	state, kind := d.State, fmt.Sprintf("%s, %s, %s", d.Spec, d.Usage, d.Origin)
	if t.terminal {
		state = cli.KeyWord(d.State)
		kind = cli.KeyType(d.Spec, d.Usage) + " (" + cli.KeyWord(d.Origin) + ")"
	}
	for _, row := range [][]string{
		{"Description", cmp.Or(d.Description, "-")}, {"State", state}, {"Deletion", d.Deletion.String()}, {"Expires", d.ValidTo.String()},
		{"Type", kind}, {"Created", d.Created.String()},
	} {
		if row[1] != "-" {
			t.add(row[0], row[1])
		}
	}
}

// addTags adds the key's tags. On a terminal, it leaves out what the owner's row already says.
func (d *details) addTags(t *table) {
	tags := d.Tags
	if t.terminal && d.Owner.String() != "" {
		tags.Items = slices.DeleteFunc(slices.Clone(tags.Items), func(t tag) bool { return t.Key == ownership.Tag })
	}
	if tags.mayHaveItems() || !t.terminal {
		t.addList("Tags", texts(tags.Items), tags.gap)
	}
}

// addShares adds the shares, and the teams that they reach through applications.
func (d *details) addShares(t *table) {
	t.addList("Shares", texts(d.Shares.Items), d.Shares.gap)
	var runners []string
	for _, s := range d.Shares.Items {
		if s.RunBy != "" {
			runners = append(runners, s.Kind+" "+s.Name+" is run by team "+s.RunBy)
		}
	}
	t.addIfAny("Reaches teams", partialList[string]{Items: slices.Compact(runners)})
}

// addUse adds who and what depends on the key.
func (d *details) addUse(t *table) {
	t.addFact("Last used", d.LastUse.String(), d.LastUse.gap)
	t.addList("Can use", t.named(texts(d.Users.Items)), d.Users.gap)
	t.addFact("Grants", d.Grants.String(), d.Grants.gap)
	d.Callers.addTo(t)
	d.addValues(t)
	if d.mayHaveForeignValues() {
		t.unlisted = append(t.unlisted, "other accounts' values")
	}
	if d.mayProtectData() {
		t.unlisted = append(t.unlisted, "files, disks or databases under this key")
	}
}

// addValues adds the values under the key. It uses fewer lines on a terminal, so that the description and a question fit
// one screen.
func (d *details) addValues(t *table) {
	add := t.addIfAny
	switch {
	case !t.terminal:
		add = func(label string, list partialList[string]) { t.addList(label, list.Items, list.gap) }
	case d.Spec == awstypes.SymmetricDefault && !d.mayHaveValues():
		t.add("Stored values", "none")
	}
	add("Secrets", d.Secrets.partialList)
	add("Parameters", d.Parameters.partialList)
	add("KMIP objects", d.Objects.partialList)
}
