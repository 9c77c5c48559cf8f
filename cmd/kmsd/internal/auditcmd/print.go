package auditcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/trail"
)

// RecordPrinter prints audit records, as a table or as JSON lines.
type RecordPrinter struct {
	Out   io.Writer
	Table bool
	// width is that of the terminal, or 0 for no limit.
	width int
	// Aliases has the names under which the table shows key ARNs.
	Aliases map[string]string
	// warn, if set, sees each record first.
	warn          func(*trail.Event)
	headerPrinted bool
	// account is that of the first row. Rows name theirs only once namesAccounts says that there are several.
	account       string
	namesAccounts bool
	// hidesLookups leaves lookups out of the table, and hidden counts them.
	hidesLookups bool
	hidden       int
}

// newRecordPrinter returns a printer that gives pipes and files the exact bytes of the records.
func newRecordPrinter(std *cli.Streams, asJSON bool) *RecordPrinter {
	if !std.OnTerminal() {
		return &RecordPrinter{Out: std.Raw}
	}
	return &RecordPrinter{Out: std.Out, Table: !asJSON, width: std.Width()}
}

// Page prints one page of records.
func (p *RecordPrinter) Page(records []string) error {
	var e trail.Event
	accounts := map[string]bool{}
	for _, record := range records {
		if p.Table && e.Parse([]byte(record)) == nil {
			accounts[string(e.Account)] = true
		}
	}
	p.namesAccounts = p.namesAccounts || len(accounts) > 1
	for _, record := range records {
		if e.Parse([]byte(record)) != nil {
			continue
		}
		if err := p.event(&e); err != nil {
			return err
		}
	}
	return nil
}

func (p *RecordPrinter) event(e *trail.Event) error {
	if p.warn != nil {
		p.warn(e)
	}
	if !p.Table {
		_, err := fmt.Fprintf(p.Out, "%s\n", e.Line)
		return err
	}
	if p.hidesLookups && isLookup(e) {
		p.hidden++
		return nil
	}
	if !p.headerPrinted {
		p.headerPrinted = true
		p.account = string(e.Account)
		if err := p.row("TIME", "WHO", "OPERATION", "ANSWER", "ON"); err != nil {
			return err
		}
	}
	answer := "ok"
	if e.Outcome() != trail.OutcomeSucceeded {
		answer = cmp.Or(string(e.ErrorCode), "failed")
	}
	on := ""
	if resources := e.ResourceRefs(); len(resources) > 0 {
		name := string(resources[0].Name)
		on = cmp.Or(p.Aliases[name], string(resources[0].ValueName()), name[strings.LastIndexByte(name, ':')+1:])
	}
	p.namesAccounts = p.namesAccounts || string(e.Account) != p.account
	if p.namesAccounts {
		on = strings.TrimSpace(on + " in " + string(e.Account))
	}
	return p.row(time.Unix(e.Time, 0).Format(time.DateTime), callerName(&e.Caller), string(e.Name), answer, on)
}

// lookups matches the operations that read only settings, as commands such as kmsd key show do by the dozen.
var lookups = regexp.MustCompile(`^(List|Describe|Check|Explain|Who|Search|Lookup)|` +
	`^Get(CallerIdentity|Key(Policy|LastUsage|RotationStatus|Activity)|Status|User|Role|Group|Policy|PolicyVersion|AccessKeyLastUsed)$`)

func isLookup(e *trail.Event) bool {
	return e.ReadOnly && e.Outcome() == trail.OutcomeSucceeded && lookups.Match(e.Name)
}

// row prints a line of the table. The columns have fixed widths, because later rows are not known
// yet.
func (p *RecordPrinter) row(cells ...string) error {
	const wide = 140
	limit := cmp.Or(p.width, math.MaxInt)
	widths := []int{19, 28, 24, 14, 0}
	if limit < wide {
		widths = []int{19, 16, 20, 12, 0}
	}
	_, err := io.WriteString(p.Out, cli.FormatRow(cells, widths, limit))
	return err
}

// callerName returns a short, readable name for a caller.
func callerName(c *trail.Caller) string {
	name := identityName(c)
	if string(c.Type) == "AWSAccount" {
		name = string(c.Account)
	}
	service := string(c.InvokedBy)
	if service == "AWS Internal" { // as CloudTrail names the service's own work, such as rotations
		service = "kmsd"
	}
	if name != "" && service != "" {
		return name + " via " + cmp.Or(serviceTitles[service], service)
	}
	return cmp.Or(name, service, string(c.Account), string(c.UID))
}

var serviceTitles = map[string]string{trail.SourceSecrets: "Secrets Manager", trail.SourceParameters: "Parameter Store"}
