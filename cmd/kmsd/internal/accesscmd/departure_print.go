package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func (d *departure) print(ctx context.Context, asJSON bool) error {
	var err error
	if asJSON {
		err = d.session.std.JSON(d)
	} else {
		err = d.printText(d.session.std)
	}
	d.session.noteSurvivingSessions(ctx, d.NotEnded)
	for _, m := range d.who {
		d.session.note("To repeat the report: %s", d.session.reportCommand(m))
	}
	if len(d.Others) > 0 {
		d.session.note("The person may keep some access: see the commands above the report.")
	}
	return err
}

func (d *departure) printText(std *cli.Streams) error {
	byRemedy := map[string]table{}
	for _, l := range d.NotEnded {
		byRemedy[l.Remedy] = append(byRemedy[l.Remedy], []string{"  " + l.Time.Local().Format(time.DateOnly), l.Region, l.Operation, l.What})
	}
	byEffect := map[string]table{}
	for _, dependent := range d.Dependents {
		byEffect[dependent.Effect] = append(byEffect[dependent.Effect], []string{"  " + dependent.ARN})
	}
	dependentsTitle := "The following stops working or stops applying without them."
	if strings.Contains(d.who[0].ARN, ":user"+apps.path) {
		dependentsTitle = "Change none of the following unless you delete the application."
	}
	err := errors.Join(
		d.Read.Print(std),
		d.printKeys(std),
		d.printAddresses(std),
		printGroups(std, "They set up the following, which does not end with them. Some of it may have been undone since.", byRemedy),
		d.printApplications(std),
		printGroups(std, dependentsTitle, byEffect),
	)
	for _, sentence := range d.NotChecked {
		err = errors.Join(err, std.Printf("\n%s\n", sentence))
	}
	return err
}

func (d *departure) printKeys(std *cli.Streams) error {
	if len(d.Keys) == 0 {
		return nil
	}
	rows := table{{"KEY", "ALIAS", "LAST USE", "OPERATIONS"}}
	for _, k := range d.Keys {
		rows = append(rows, []string{k.ARN, cmp.Or(k.Alias, "-"), k.LastUse.Local().Format(time.DateTime), cell(k.Operations)})
	}
	if std.OnTerminal() {
		cli.Names{Account: d.session.account, Region: d.session.Region()}.Replace(rows, 0, 1)
	}
	const title = "They used these keys, and may have kept the data and its data keys. Rotating a key does not change that:"
	return errors.Join(std.Printf("\n%s\n", title), std.Table(rows...))
}

// printGroups prints each group of rows below its advice.
func printGroups(std *cli.Streams, title string, byAdvice map[string]table) error {
	if len(byAdvice) == 0 {
		return nil
	}
	err := std.Printf("\n%s\n", title)
	for _, advice := range slices.Sorted(maps.Keys(byAdvice)) {
		err = errors.Join(err, std.Printf("%s:\n", advice), std.Table(byAdvice[advice]...))
	}
	return err
}
