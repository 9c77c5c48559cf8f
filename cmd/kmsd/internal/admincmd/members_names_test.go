package admincmd

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

const (
	namedID   = "00000000-0000-4000-8000-000000000001"
	twinID    = "00000000-0000-4000-8000-000000000002"
	unnamedID = "00000000-0000-4000-8000-000000000003"
	formerID  = "00000000-0000-4000-8000-000000000004"
)

var someNames = NamesOf([]admin.Member{
	{MemberID: namedID, Name: "kms1"}, {MemberID: twinID, Name: "kms2"}, {MemberID: "twin", Name: "kms2"}, {MemberID: unnamedID},
})

func TestOnlyDistinctNamesReplaceIDs(t *testing.T) {
	t.Parallel()
	const kept = twinID + ", " + unnamedID + ", audit/nodes/" + namedID + ", accepted-" + namedID + "-1-2"
	if got := someNames.Replace(namedID + ": " + kept + " (" + namedID + ")."); got != "kms1: "+kept+" (kms1)." {
		t.Errorf("got %q", got)
	}
}

func TestMissingRecordsOnATerminal(t *testing.T) {
	t.Parallel()
	at := time.Date(2020, 1, 2, 18, 54, 13, 0, time.Local)
	for want, m := range map[string]admin.MissingRecords{
		"kms1 since 2020-01-02 18:54:13":             {NodeID: namedID, From: &at},
		"1 record of kms1 until 2020-01-02 18:54:13": {NodeID: namedID, To: &at, Records: 1},
		twinID:                {NodeID: twinID, Name: "kms2"},
		"kms1 at " + formerID: {NodeID: formerID, Name: "kms1"},
	} {
		if got := someNames.describeMissing(&m); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStatusOnATerminalLeadsWithWarnings(t *testing.T) {
	t.Parallel()
	s := &admin.GetStatusResponse{Ready: true, NodeID: namedID, LeaderID: namedID, Warnings: []string{"restart " + namedID}}
	rows := terminalStatusRows(s, someNames)
	shown := map[string]string{}
	for _, row := range rows {
		shown[row[0]] = row[1]
	}
	if rows[1][1] != "restart kms1" || shown["Leader"] != "kms1" || shown["Node"] != namedID {
		t.Errorf("got %q", rows)
	}
}

func TestSharedWarningIsGivenOnce(t *testing.T) {
	t.Parallel()
	got := joinNotes(mergeNotes(memberNotes([]admin.Member{
		{Name: "kms1", Warnings: []string{"the seal"}}, {Name: "kms2", Warnings: []string{"the seal", "the disk"}},
	})))
	if want := "Each of kms1, kms2 warns: the seal\nkms2 warns: the disk\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
