package encryptcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/earlygc"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd/internal/rows"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// defaultRate is in rows per second. It is 5% of AWS's lowest default quota for symmetric operations.
const defaultRate = 500

// rowsGCPercent trades 5 MB of memory for a tenth of the CPU time.
const rowsGCPercent = 200

// RowCounts is what "kmsd rewrap --rows --check" prints.
type RowCounts = rows.Counts

// validateRows checks a command line with --rows.
func (c *Rewrap) validateRows() error {
	switch {
	case len(c.Files) > 0:
		return errors.New("--rows takes no file: it reads standard input, as in kmsd rewrap --rows <old.jsonl >new.jsonl")
	case c.fileOnlyFlag() != "":
		return fmt.Errorf("%s is for files, and cannot be used with --rows", c.fileOnlyFlag())
	case len(c.Key) > 1 || len(c.FromKey) > 1:
		return errors.New("--rows takes one --from-key and one --key")
	case len(c.Key) != len(c.FromKey):
		return errors.New("--rows needs both --from-key and --key, or neither, so that no other key's ciphertext moves to the new key")
	case c.Rate != nil && *c.Rate < 0:
		return errors.New("--rate must not be negative")
	}
	return envelope.Policy{Keys: slices.Concat(c.FromKey, c.Key)}.Check()
}

// fileOnlyFlag returns a flag that was given and has no meaning for rows, or "".
func (c *Rewrap) fileOnlyFlag() string {
	switch {
	case len(c.FromAccount) > 0:
		return "--from-account"
	case len(c.Context) > 0:
		return "--context"
	case c.KeepOtherKeys:
		return "--keep-other-keys"
	case c.DropOtherKeys:
		return "--drop-other-keys"
	case c.DropForeignKeys:
		return "--drop-foreign-keys"
	case c.AllowFormat1:
		return "--allow-format-1"
	case c.JSON:
		return "--json"
	}
	return ""
}

// runRows rewraps or checks the rows on standard input.
func (c *Rewrap) runRows(ctx context.Context, std *cli.Streams) error {
	if isTerminalStream(std.In) {
		return cli.Usagef("--rows reads JSON Lines from standard input, as in kmsd rewrap --rows <old.jsonl >new.jsonl")
	}
	std.ReserveInput()
	if std.Getenv("GOGC") == "" {
		std.ControlCollector(func() {
			earlygc.Restore()
			debug.SetGCPercent(rowsGCPercent)
		})
	}
	if std.Getenv("GOMAXPROCS") == "" { // one thread handles five times the default rate, and waking others costs CPU time
		runtime.GOMAXPROCS(1)
		defer runtime.SetDefaultGOMAXPROCS()
	}
	client, err := c.ConnectToEncrypt(ctx, std)
	if err != nil {
		return err
	}
	config := rows.Config{
		Target: client, BetweenServices: c.FromProfile != nil, FromKey: cmp.Or(c.FromKey...), Key: cmp.Or(c.Key...),
		Rate: *cmp.Or(c.Rate, new(defaultRate)), NoProgress: c.NoProgress,
	}
	switch {
	case config.BetweenServices && c.Check:
		err = c.checkSides(ctx, std, client)
	case config.BetweenServices:
		config.Source, err = target.ResolveSource(ctx, std, client, *c.FromProfile, "")
	}
	switch {
	case err != nil:
		return err
	case c.Check:
		return rows.Check(ctx, std, config)
	case c.DryRun:
	case isTerminalStream(std.Raw):
		config.Output = std.Out
	default:
		config.Output = std.Raw
	}
	return rows.Rewrap(ctx, std, config)
}

// checkSides makes sure that --check asks the target. It only reads the source's profile, which may be gone by now.
func (c *Rewrap) checkSides(ctx context.Context, std *cli.Streams, client *kmsclient.Client) error {
	if err := target.CheckSides(client, *c.FromProfile); err != nil {
		return err
	}
	if strings.Contains(cmp.Or(c.FromKey...), ":key/") { // it is compared with the new key
		return nil
	}
	source, err := target.ResolveSource(ctx, std, client, *c.FromProfile, "")
	if err == nil && client.SameAs(ctx, source) {
		return errOneProfile
	}
	return nil
}
