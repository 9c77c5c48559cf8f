package admincmd

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// Usage is "kmsd usage".
type Usage struct {
	target.Admin
	AllAccounts bool   `help:"Fail if you may not see all accounts. Default: show your own then."`
	Month       string `placeholder:"YYYY-MM" help:"The month to report, in UTC. Default: the current month."`
	Keys        bool   `help:"Show usage per key instead of per account."`
	CSV         bool   `name:"csv" help:"Print CSV with one line per key."`
}

// Reach implements target.Command.
func (*Usage) Reach() target.Reach { return target.Account | target.Unsigned }

// Validate checks the month.
func (c *Usage) Validate() error {
	if c.Month == "" {
		c.Month = time.Now().UTC().Format("2006-01")
	}
	if _, err := usage.ParseMonth(c.Month); err != nil {
		return fmt.Errorf("--month: %w", err)
	}
	return nil
}

// Run prints what the accounts have used.
func (c *Usage) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	report := admin.GetUsage
	if c.HasEndpoint() && !c.AllAccounts && client.Denied(ctx, "kmsd:GetUsage") {
		report = admin.GetAccountUsage
		fmt.Fprintln(std.Err, "Reporting only your own account.")
	}
	all := admin.GetUsageResponse{Usage: []admin.Usage{}}
	in := admin.GetUsageRequest{Month: c.Month}
	if !c.Keys && !c.CSV && !c.JSON {
		in.By = new(admin.UsageByAccount)
	}
	err = client.Usage(ctx, report, in, func(page *admin.GetUsageResponse) error {
		var lines [][]string // of CSV
		if all.Month == "" {
			all.Secrets = page.Secrets
			lines = append(lines, usageCSVHeader(all.Secrets))
		}
		all.Month, all.Prices, all.Missing = page.Month, page.Prices, append(all.Missing, page.Missing...)
		if !c.CSV {
			all.Usage = append(all.Usage, page.Usage...)
			return nil
		}
		for i := range page.Usage {
			lines = append(lines, append([]string{page.Month}, usageRow(&page.Usage[i], 6, all.Secrets)...))
		}
		return safetext.CSV(std.Out, lines...)
	})
	switch {
	case err != nil:
		return err
	case c.JSON:
		return c.Answer(std, &all)
	case c.CSV:
		return ReportMissing(ctx, std, client, std.Err, "Not counted", all.Missing)
	}
	var rows [][]string
	if c.Keys && std.OnTerminal() {
		rows = keyRows(all.Usage, c.findAliases(ctx, std, all.Usage))
	} else {
		rows = c.fullRows(all.Usage, all.Secrets)
	}
	if err := std.Table(rows...); err != nil {
		return err
	}
	return ReportMissing(ctx, std, client, std.Out, "Not counted", all.Missing)
}

// fullRows returns a table with a column for each price class.
func (c *Usage) fullRows(list []admin.Usage, secrets bool) [][]string {
	if !c.Keys {
		list = sums(list)
	}
	rows := [][]string{{"ACCOUNT", "KEY", "KEY-MONTHS", "PLAIN", "RSA 2048", "ASYMMETRIC", "PAIRS ECC", "PAIRS RSA", "COST"}}
	if secrets {
		rows[0] = append(rows[0], "SECRET-MONTHS", "SECRET CALLS", "PARAMETER-MONTHS", "PARAMETER CALLS")
	}
	for i := range list {
		rows = append(rows, usageRow(&list[i], 2, secrets))
	}
	if !c.Keys {
		for i, row := range rows {
			rows[i] = append(row[:1], row[2:]...)
		}
	}
	return rows
}

// sums adds up the usage of each account.
func sums(list []admin.Usage) (out []admin.Usage) {
	for _, u := range list {
		out = u.AddToAccount(out)
	}
	return out
}

func usageCSVHeader(secrets bool) []string {
	names := []string{"month", "account", "key", "key-months", "plain", "rsa2048", "asymmetric", "data-key-pair-ecc", "data-key-pair-rsa", "cost"}
	if secrets {
		return append(names, "secret-months", "secret-calls", "parameter-months", "parameter-calls")
	}
	return names
}

// usageRow returns the columns of a row, starting with the account. Those of secrets and parameters
// come last and are optional, so that the other columns keep their positions.
func usageRow(u *admin.Usage, decimals int, secrets bool) []string {
	r := &u.Requests
	fraction := func(f float64) string { return strconv.FormatFloat(f, 'f', decimals, 64) }
	row := []string{u.AccountID, u.KeyARN, fraction(u.KeyMonths)}
	for _, n := range []uint64{r.Plain, r.RSA2048, r.Asymmetric, r.DataKeyPairECC, r.DataKeyPairRSA} {
		row = append(row, formatNumber(n))
	}
	row = append(row, fraction(u.Cost))
	if secrets {
		return append(row, fraction(u.SecretMonths), formatNumber(r.Secrets), fraction(u.ParameterMonths), formatNumber(r.Parameters))
	}
	return row
}
