package keycmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/callers"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/kms"
)

// maxShown limits each list in a table.
const maxShown = 20

type showCmd struct{ oneKey }

// Run prints what the caller may see.
func (c *showCmd) Run(ctx context.Context, std *cli.Streams) error {
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	d := k.details(ctx, callers.Timeout)
	rows := d.rows()
	if std.OnTerminal() {
		d.showNames(rows)
	}
	return cmp.Or(ctx.Err(), c.List(std, d, rows))
}

// details describe a key and what depends on it.
type details struct {
	*key
	Aliases    partialList[string]  `json:"aliases"`
	Rotation   *rotation            `json:"rotation"` // nil if unknown
	Tags       partialList[tag]     `json:"tags"`
	Replicas   partialList[replica] `json:"replicas"`
	Shares     partialList[share]   `json:"shares"`
	Callers    callerList           `json:"callers"`
	Secrets    partialList[string]  `json:"secrets"`
	Parameters partialList[string]  `json:"parameters"`
	Objects    partialList[string]  `json:"kmipObjects"`
}

type rotation struct {
	Days int            `json:"rotationPeriodInDays,omitempty"`
	Next kmsclient.Time `json:"nextRotationDate,omitzero"`
}

type tag struct {
	Key   string `json:"tagKey"`
	Value string `json:"tagValue"`
}

func (t tag) String() string { return t.Key + "=" + t.Value }

// A partialList says why it may be incomplete.
type partialList[T any] struct {
	Items      []T    `json:"items"`
	Incomplete string `json:"incomplete,omitempty"`
}

// failed records the first line of the first error.
func (l *partialList[T]) failed(err error) bool {
	if err != nil && l.Incomplete == "" {
		l.Incomplete, _, _ = strings.Cut(err.Error(), "\n")
	}
	return err != nil
}

func (l *partialList[T]) rows(label string) [][]string { return l.rowsUpTo(maxShown, label) }

func (l *partialList[T]) rowsUpTo(limit int, label string) (rows [][]string) {
	for _, item := range l.Items[:min(len(l.Items), limit)] {
		rows = append(rows, []string{"", fmt.Sprint(item)})
	}
	if len(l.Items) > limit {
		rows = append(rows, []string{"", fmt.Sprintf("and %d more, which --json lists", len(l.Items)-limit)})
	}
	if l.Incomplete != "" {
		rows = append(rows, []string{"", "may be incomplete: " + l.Incomplete})
	} else if len(rows) == 0 {
		rows = append(rows, []string{"", "none"})
	}
	rows[0][0] = label
	return rows
}

func (k *key) details(ctx context.Context, callersTimeout time.Duration) *details {
	none := partialList[string]{Items: []string{}}
	d := &details{key: k, Secrets: none, Parameters: none, Objects: none}
	d.Callers = k.findCallers(ctx, callersTimeout)
	d.Shares = k.shares(ctx)
	d.findTags(ctx)
	d.findReplicas(ctx)
	_ = k.call(ctx, "GetKeyRotationStatus", nil, &d.Rotation) // it stays unknown
	aliases, err := k.aliases(ctx)
	d.Aliases.Items = aliases
	d.Aliases.failed(err)
	if k.Spec == kms.SymmetricDefault {
		d.findValues(ctx)
	}
	return d
}

func (d *details) findTags(ctx context.Context) {
	d.Tags.Items = []tag{}
	for page, err := range kmsclient.Pages[struct{ Tags []tag }](ctx, d.client, "kms:ListResourceTags", input{"KeyId": d.ARN}) {
		d.Tags.failed(err)
		d.Tags.Items = append(d.Tags.Items, page.Tags...)
	}
}

func (d *details) rows() [][]string {
	rotation := "unknown"
	if d.Rotation != nil && d.Rotation.Days > 0 {
		rotation = fmt.Sprintf("every %d days, next at %s", d.Rotation.Days, d.Rotation.Next)
	} else if d.Rotation != nil {
		rotation = "off"
	}
	facts := slices.DeleteFunc([][]string{
		{"Description", cmp.Or(d.Description, "-")}, {"State", d.State}, {"Deletion", d.Deletion.String()}, {"Expires", d.ValidTo.String()},
		{"Type", fmt.Sprintf("%s, %s, %s", d.Spec, d.Usage, d.Origin)}, {"Created", d.Created.String()}, {"Rotation", rotation},
	}, func(row []string) bool { return row[1] == "-" })
	if len(d.Replicas.Items) > 0 {
		facts = append(facts, d.Replicas.rows("Replicas")...)
	}
	return slices.Concat(
		[][]string{{"Key", d.ARN}}, d.Aliases.rows("Aliases"), facts, d.Tags.rows("Tags"), d.Shares.rows("Shares"),
		d.Callers.rows(),
		d.Secrets.rows("Secrets"), d.Parameters.rows("Parameters"), d.Objects.rows("KMIP objects"),
		[][]string{{"Not listed", "other accounts' values, and files, disks or databases under this key"}},
	)
}
