package trailapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/trailapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

const erasedID = "1234abcd-12ab-34cd-56ef-1234567890ab"

// erasureLog is an audit log with the records that a test gives it.
type erasureLog struct {
	*testkit.Solo
	t       *testing.T
	team    testkit.Caller
	lines   []string
	missing []admin.MissingRecords
	// examined counts the records that searches have matched, and stops ends each at its limit.
	examined int
	stops    bool
}

func newErasureLog(t *testing.T) *erasureLog {
	l := &erasureLog{Solo: testkit.Start(t), t: t}
	l.team, _ = l.NewUser(t, testkit.Account, "bob", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["kms:ListKeys","kms:ListAliases"],"Resource":"*"},
		{"Effect":"Allow","Action":"kmsd:ExplainAccess","Resource":"*","Condition":{"StringLike":{"aws:ResourceTag/kmsd:prefix":"pay/*"}}}]}`)
	ops := trailapi.Operations(trailapi.Config{
		Search: l.search,
		Missing: func(_ *fsm.View, from, _ int64) []admin.MissingRecords {
			return slices.DeleteFunc(slices.Clone(l.missing), func(m admin.MissingRecords) bool { return m.To != nil && m.To.Unix() < from })
		},
		InBackups: func(*fsm.View, time.Time) admin.KeyInBackups { return admin.KeyInBackups{Held: admin.No} },
	})
	l.Service = l.NewServiceWith(func(cfg *service.Config) {
		cfg.Operations = append(slices.DeleteFunc(cfg.Operations, func(op *service.Operation) bool {
			return slices.ContainsFunc(ops, func(own *service.Operation) bool { return own.Name == op.Name })
		}), ops...)
	})
	return l
}

func (l *erasureLog) search(_ context.Context, q *search.Query) (page search.Page, err error) {
	for _, line := range slices.Backward(l.lines) {
		var e search.Event
		if e.Parse([]byte(line)) == nil && e.Time >= q.From && e.Matches(q.Conditions) {
			l.examined++
			page.Events = append(page.Events, search.Found{Line: []byte(line)})
		}
	}
	if l.stops {
		page.Next = new(search.Place)
	}
	return page, nil
}

// add appends records, which are older than what LookupEvents shows. Each is a name, and optionally further members.
func (l *erasureLog) add(id string, records ...string) {
	for _, record := range records {
		name, members, _ := strings.Cut(record, " ")
		resources := fmt.Sprintf(`{"ARN":%q}`, testkit.ARN(id))
		if name == "DeleteKey" {
			resources += `,{"ARN":"arn:aws:kms:us-east-1:` + testkit.Account + `:alias/pay/acme"}`
		}
		l.lines = append(l.lines, fmt.Sprintf(`{"eventID":"%d","eventTime":"2020-01-01T00:00:00Z","eventName":%q,"awsRegion":"us-east-1",`+
			`"recipientAccountId":%q,"resources":[%s]%s}`, len(l.lines), name, testkit.Account, resources, members))
	}
}

// ask returns a summary of the response.
func (l *erasureLog) ask(who testkit.Caller, name string) string {
	l.t.Helper()
	a := l.Raw(l.t, who, "kmsd", "ListKeyErasures", fmt.Sprintf(`{"keyId":%q}`, name))
	var out admin.ListKeyErasuresResponse
	if a.Err != nil || a.Refusal != nil || json.Unmarshal(a.Raw, &out) != nil {
		l.t.Fatal(a.Err, a.Refusal)
	}
	var words []string
	for _, e := range out.Erasures {
		for _, event := range e.Events {
			word := event.Kind
			if event.Time.IsZero() {
				word += "?"
			}
			words = append(words, strings.TrimSpace(word+" "+event.How))
		}
		words = append(words, "restored:"+e.Restored, "held:"+e.Backups.Held)
	}
	if out.Incomplete != "" {
		words = append(words, "incomplete")
	}
	return strings.Join(words, " ")
}

const (
	request     = "ScheduleKeyDeletion"
	destruction = `DeleteKey ,"serviceEventDetails":{"kmsdPrefix":"pay/tenants/"}`
)

func notice(id, fate string) string {
	return fmt.Sprintf(`RestoreBackup ,"serviceEventDetails":{"changes":[{"change":%q,"type":"key","name":%q}]}`, fate, testkit.ARN(id))
}

func TestErasuresSayWhatIsUnknown(t *testing.T) {
	t.Parallel()
	const whole = "requested destroyed restored:no held:no"
	expired := []admin.MissingRecords{{To: new(time.Date(2019, 1, 1, 0, 0, 0, 0, time.UTC))}}
	unreachable := []admin.MissingRecords{{From: new(time.Date(2021, 1, 1, 0, 0, 0, 0, time.UTC))}}
	for name, c := range map[string]struct {
		records []string
		missing []admin.MissingRecords
		stops   bool
		want    string
		// hidden is set if the team gets the response for a typo.
		hidden bool
	}{
		"complete":              {records: []string{request, destruction}, want: whole},
		"canceled, and retried": {records: []string{request, "CancelKeyDeletion", request, request + ` ,"additionalEventData":{"repeatOf":"1"}`, destruction}, want: whole},
		"a refused restore":     {records: []string{request, destruction, `RestoreKey ,"errorCode":"ConflictException"`}, want: whole},
		"the request expired":   {records: []string{destruction}, missing: expired, want: "requested? destroyed restored:no held:no incomplete"},
		"everything expired":    {missing: expired, want: "incomplete"},
		"an unreachable member": {records: []string{request, destruction}, missing: unreachable, want: "requested destroyed restored:unknown held:unknown incomplete"},
		"no recorded prefix":    {records: []string{request, "DeleteKey"}, want: whole, hidden: true},
		"another team's":        {records: []string{request, strings.Replace(destruction, "pay/", "web/", 1)}, stops: true, want: whole + " incomplete", hidden: true},
		"at the limit":          {records: []string{destruction}, stops: true, want: "requested? destroyed restored:no held:no incomplete"},
		"restored, and gone":    {records: []string{request, destruction, "RestoreKey"}, want: "requested destroyed restored restore-key destroyed? restored:yes held:unknown"},
		"destroyed twice":       {records: []string{request, destruction, destruction}, want: "requested destroyed restored? destroyed restored:yes held:no"},
		"requested twice":       {records: []string{request, notice(erasedID, "reverted"), request, destruction}, want: "requested requested destroyed restored:unknown held:no"},
		"a restore without a record": {records: []string{request, destruction, "CancelKeyDeletion", request, destruction},
			want: "requested destroyed restored? canceled requested destroyed restored:yes held:no"},
		"two notices": {records: []string{request, destruction, notice(erasedID, "revived"), notice(erasedID, "ended"), destruction},
			want: "requested destroyed restored keep-revocations destroyed restored:yes held:no"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newErasureLog(t)
			l.missing, l.stops = c.missing, c.stops
			l.add(erasedID, c.records...)
			for _, name := range []string{erasedID, "alias/pay/acme"} {
				if got := l.ask(testkit.Root, name); got != c.want {
					t.Errorf("%s: got %q, want %q", name, got, c.want)
				}
				want := c.want
				if c.hidden {
					want = ""
				}
				if got := l.ask(l.team, name); got != want {
					t.Errorf("%s: the team gets %q, want %q", name, got, want)
				}
			}
		})
	}
}

func TestKeyInUseIsSearchedOnlyForRestores(t *testing.T) {
	t.Parallel()
	l := newErasureLog(t)
	id := l.Must(t, "CreateKey", testkit.JSON{})["KeyMetadata"].(map[string]any)["KeyId"].(string)
	l.add(id, request, "CancelKeyDeletion", "Decrypt")
	if got := l.ask(testkit.Root, id); got != "" || l.examined != 0 {
		t.Errorf("got %q from %d records", got, l.examined)
	}
	// Before cluster version 15, a rollback's notice does not say that it has undone a deletion.
	l.add(id, request, notice(id, "reverted"))
	if got, want := l.ask(testkit.Root, id), "requested restored? restored:yes held:yes"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
