package auditcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/wire/admin"
)

// InvalidSummary adds up the events that count invalid credentials.
type InvalidSummary struct {
	Sources  []*invalidSource `json:"sources"`
	Unlisted int64            `json:"unlistedAttempts"`

	accessKeyID string // the only one to list, if set
	limit       int
	overLimit   bool
	byAttempt   map[invalidcred.Attempt]*invalidSource
}

type invalidSource struct {
	invalidcred.Entry
	LastRecorded time.Time `json:"lastRecorded"`
}

// listInvalid is "kmsd audit search --invalid-credentials". in has the period.
func (c *auditSearchCmd) listInvalid(ctx context.Context, std *cli.Streams, in *admin.SearchAuditRequest) error {
	otherFilter := c.auditFilter != auditFilter{Dir: c.Dir, Principal: c.Principal}
	if otherFilter || (c.Principal != "" && !invalidcred.IsAccessKeyID(c.Principal)) {
		return cli.Usagef("--invalid-credentials takes only --since, --until and an access key ID as --principal")
	}
	c.Region = audit.GlobalRegion
	if err := c.chooseScope(ctx, std); err != nil {
		return err
	}
	next, err := c.pages(ctx, std, &admin.SearchAuditRequest{Operation: new(invalidcred.Event), Since: in.Since, Until: in.Until})
	if err != nil {
		return err
	}
	sum := InvalidSummary{Sources: []*invalidSource{}, accessKeyID: c.Principal, limit: c.Limit, byAttempt: map[invalidcred.Attempt]*invalidSource{}}
	missing, err := sum.read(next)
	if err == nil && len(sum.Sources) == 0 {
		err = checkPeriodHasBegun(in)
	}
	if err == nil {
		err = sum.print(std, c.JSON)
	}
	if err != nil {
		return err
	}
	if c.own != nil {
		c.own.reportGaps(std.Err)
	}
	if c.own != nil && len(sum.Sources) == 0 {
		fmt.Fprintln(std.Err, "Only the operator account has these records, also for the access keys of other accounts.")
	}
	return c.reportMissing(ctx, std, missing)
}

// read adds up all pages, and returns the records that the node lacks.
func (s *InvalidSummary) read(next pager) (missing []admin.MissingRecords, err error) {
	for {
		page, err := next(admin.MaxSearchAuditLimit)
		if err != nil {
			return nil, err
		}
		for _, record := range page.Records {
			if err := s.add(record); err != nil {
				return nil, fmt.Errorf("reading an audit record: %w", err)
			}
		}
		if len(page.Missing) > 0 {
			missing = page.Missing
		}
		if page.NextMarker == "" {
			return missing, nil
		}
	}
}

// add adds one event. The newest must come first.
func (s *InvalidSummary) add(record string) error {
	var event struct {
		EventTime           time.Time
		ServiceEventDetails invalidcred.Counts
	}
	if err := json.Unmarshal([]byte(record), &event); err != nil {
		return err
	}
	s.Unlisted += event.ServiceEventDetails.Unlisted
	for _, e := range event.ServiceEventDetails.Listed {
		switch known := s.byAttempt[e.Attempt]; {
		case s.accessKeyID != "" && e.AccessKeyID != s.accessKeyID:
		case known != nil:
			known.Attempts += e.Attempts
		case s.limit > 0 && len(s.Sources) == s.limit:
			s.overLimit = true
		default:
			source := &invalidSource{Entry: e, LastRecorded: event.EventTime}
			s.byAttempt[e.Attempt] = source
			s.Sources = append(s.Sources, source)
		}
	}
	return nil
}

func (s *InvalidSummary) print(std *cli.Streams, asJSON bool) (err error) {
	format := time.DateTime
	if std.OnTerminal() {
		format = timeWithZone
	}
	rows := [][]string{{"LAST RECORDED", "ADDRESS", "CREDENTIAL", "ATTEMPTS", "ANSWER"}}
	for _, e := range s.Sources {
		rows = append(rows, []string{
			e.LastRecorded.Local().Format(format), e.Address, cmp.Or(e.AccessKeyID, e.Credential),
			strconv.FormatInt(e.Attempts, 10), cmp.Or(e.ErrorCode, "refused"),
		})
	}
	switch {
	case asJSON:
		err = std.JSON(s)
	case len(s.Sources) == 0:
		fmt.Fprintln(std.Err, "No such attempt is recorded. Nodes record them once a minute.")
	default:
		err = std.Table(rows...)
	}
	if s.overLimit {
		fmt.Fprintln(std.Err, newest(s.limit, "source"), "There are more: --limit=0 shows all.")
	}
	if s.Unlisted > 0 {
		fmt.Fprintf(std.Err, "Not listed: %s beyond the nodes' limits, with any credential.\n", plural.Counted(int(s.Unlisted), "attempt"))
	}
	return err
}
