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
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

func (d *departure) print(ctx context.Context, asJSON bool) error {
	var err error
	if asJSON {
		err = d.session.std.JSON(d)
	} else {
		err = d.printText(ctx)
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

func (d *departure) printText(ctx context.Context) error {
	std := d.session.std
	printUse := func() error { return errors.Join(d.Read.Print(std), d.printKeys(std), d.printAddresses(std)) }
	printAccess := func() error { return errors.Join(d.printLeftovers(ctx), d.printApplications(std)) }
	var err error
	if std.OnTerminal() { // the access that remains is more urgent than a long list of values
		err = errors.Join(printAccess(), std.Printf("\n"), printUse())
	} else {
		err = errors.Join(printUse(), printAccess())
	}
	err = errors.Join(err, d.printDependents(ctx))
	for _, sentence := range d.NotChecked {
		err = errors.Join(err, std.Printf("\n%s\n", sentence))
	}
	return err
}

// printLeftovers prints what the person has set up, grouped by its remedy.
func (d *departure) printLeftovers(ctx context.Context) error {
	var keys []string
	for _, l := range d.NotEnded {
		keys = append(keys, policyKey(l))
	}
	names := d.session.terminalNames(ctx, keys)
	byRemedy := map[string]table{}
	for _, l := range d.NotEnded {
		if key := policyKey(l); names[key] != key {
			l.What = strings.Replace(strings.TrimPrefix(l.What, "default, "), key, names[key], 1)
		} else if l.Alias != "" && d.session.std.OnTerminal() {
			l.What += " (" + l.Alias + ")"
		}
		owner, _, _ := strings.Cut(l.What, ", ")
		isOwner := func(app teamApp) bool { return app.Name == owner && !app.Revoked }
		if l.Operation == "CreateAccessKey" && slices.ContainsFunc(d.Applications, isOwner) {
			l.Remedy = "The commands for their teams' applications, below, end these access keys"
		}
		byRemedy[l.Remedy] = append(byRemedy[l.Remedy], []string{"  " + l.Time.Local().Format(time.DateOnly), l.Region, l.Operation, l.What})
	}
	return printGroups(d.session.std, "They set up the following, which does not end with them. Some of it may have been undone since.", byRemedy)
}

// policyKey returns the ARN of the key whose policy or shares a call has changed, or "".
func policyKey(l admin.Leftover) string {
	parts := strings.Split(l.What, ", ")
	if i := slices.IndexFunc(parts, rights.KeyARN.MatchString); i >= 0 && l.Operation == "PutKeyPolicy" {
		return parts[i]
	}
	return ""
}

// printDependents prints the resources that rely on the person. The server's advice is about a deletion, so an
// application, which stays, gets only the list.
func (d *departure) printDependents(ctx context.Context) error {
	var arns []string
	for _, dependent := range d.Dependents {
		arns = append(arns, dependent.ARN)
	}
	names := d.session.terminalNames(ctx, arns)
	std := d.session.std
	if len(arns) > 0 && strings.Contains(d.who[0].ARN, ":user"+apps.path) {
		var rows table
		for _, arn := range sortedSet(arns) {
			rows = append(rows, []string{"  " + names[arn]})
		}
		const title = "These name the application in a share, grant or policy, or rotate with its rights:"
		return errors.Join(std.Printf("\n%s\n", title), std.Table(rows...))
	}
	byEffect := map[string]table{}
	for _, dependent := range d.Dependents {
		byEffect[dependent.Effect] = append(byEffect[dependent.Effect], []string{"  " + names[dependent.ARN]})
	}
	return printGroups(std, "The following stops working or stops applying without them.", byEffect)
}

// terminalNames maps ARNs to names such as "key shop" on a terminal, and otherwise to themselves.
func (s *session) terminalNames(ctx context.Context, arns []string) map[string]string {
	arns = sortedSet(arns)
	var rows table
	rows.add("", arns...)
	s.std.ShowNames(ctx, s.Client, rows, 1)
	kinds := map[string]string{"kms": "key ", "secretsmanager": "secret ", "ssm": "parameter "}
	names := map[string]string{}
	for i, arn := range arns {
		names[arn] = rows[i][1]
		if parsed, _ := awstypes.ParseARN(arn); names[arn] != arn {
			names[arn] = kinds[parsed.Service] + names[arn]
		}
	}
	return names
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
	const title = "They used these keys, and may have kept the data and its data keys. Rotation does not undo that:"
	return errors.Join(std.Printf("\n%s\n", title), std.Table(rows...))
}

// printGroups prints each group of rows below its advice.
func printGroups(std *cli.Streams, title string, byAdvice map[string]table) error {
	if len(byAdvice) == 0 {
		return nil
	}
	err := std.Printf("\n%s\n", title)
	for _, advice := range slices.Sorted(maps.Keys(byAdvice)) {
		for _, line := range adviceLines(std, advice) {
			err = errors.Join(err, std.Printf("%s\n", line))
		}
		err = errors.Join(err, std.Table(byAdvice[advice]...))
	}
	return err
}

// adviceLines returns the heading for a group of rows. Advice that is wider than the terminal gets a line for
// each sentence.
func adviceLines(std *cli.Streams, advice string) []string {
	if !std.OnTerminal() || len(advice) < std.Width() {
		return []string{advice + ":"}
	}
	return strings.Split(strings.ReplaceAll(advice, ". ", ".\n")+":", "\n")
}
