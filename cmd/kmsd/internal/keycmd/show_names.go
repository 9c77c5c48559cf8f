package keycmd

import (
	"cmp"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/kms"
)

// showNames puts names and the console's words into the key's rows. The key's own ARN stays.
func (d *details) showNames(rows [][]string) {
	arn, _ := kms.ParseARN(d.ARN)
	names := cli.Names{Account: arn.Account, Region: arn.Region}
	label := ""
	for i, row := range rows {
		label = cmp.Or(row[0], label)
		switch {
		case label == "State":
			row[1] = cli.KeyWord(d.State)
		case label == "Type":
			row[1] = cli.KeyType(d.Spec, d.Usage) + " (" + cli.KeyWord(d.Origin) + ")"
		case label == "Aliases", strings.HasPrefix(label, "Callers"):
			names.Replace(rows[i:i+1], 1)
		}
	}
}
