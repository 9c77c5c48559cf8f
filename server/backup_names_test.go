package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestBackupNames(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	version5 := backupNames{prefix: "kmsd-5d0b6ad2-"}
	upgraded := backupNames{prefix: version5.prefix, series: fsm.BackupSeries{ID: "0123abcd", UnnamedUntil: began.UnixMilli()}}
	recovered := backupNames{prefix: version5.prefix, series: fsm.BackupSeries{ID: "20260101"}}
	for file, owners := range map[string][]backupNames{
		"kmsd-5d0b6ad2-20260101T000000Z.backup":                   {version5, upgraded},
		"kmsd-5d0b6ad2-20260103T000000Z.backup":                   {version5}, // of a former member
		"kmsd-5d0b6ad2-0123abcd-20260103T000000Z.backup":          {upgraded},
		"kmsd-5d0b6ad2-0123abcd-20260103T000000Z-extra-7.backup":  {upgraded},
		"kmsd-5d0b6ad2-20260101-20260103T000000Z.backup":          {recovered},
		"kmsd-5d0b6ad2-0123abcd-20260103T000000Z-extra-07.backup": nil,
		"kmsd-5d0b6ad2-0123abcd-20261303T000000Z.backup":          nil,
		"kmsd-5d0b6ad2-20260101T000000Z-extra-7.backup":           nil,
		"kmsd-00000000-0123abcd-20260103T000000Z.backup":          nil,
	} {
		for _, names := range []backupNames{version5, upgraded, recovered} {
			own, _ := names.split([]string{file}, began.AddDate(1, 0, 0))
			if got, want := len(own) == 1, slices.Contains(owners, names); got != want {
				t.Errorf("%s is of the series %q: got %t, want %t", file, names.series.ID, got, want)
			}
		}
		// This is how 6085827 recognizes its files.
		_, err := time.Parse("20060102T150405Z.backup", strings.TrimPrefix(file, version5.prefix))
		if got, want := err == nil, slices.Contains(owners, version5); got != want {
			t.Errorf("6085827 takes %s for its own: got %t, want %t", file, got, want)
		}
	}
}

// Only its own backups are counted and deleted by a cluster.
func TestBackupsAreSortedByHistory(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	now := began.AddDate(0, 0, 2)
	m := testkit.Start(t).Machine
	mark, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, fsm.LeaderOpen{Term: 1, NodeID: "node", Mark: 0xa})
	if err != nil {
		t.Fatal(err)
	}
	m.Apply(70, mark)
	names := backupNamesOf(m.Snapshot())
	names.series = fsm.BackupSeries{ID: "0123abcd", UnnamedUntil: began.UnixMilli()}
	for name, want := range map[string]string{
		"0123abcd-20260103T000000Z":                           "own",
		"0123abcd-20260103T000000Z-or-20270103T000000Z":       "own",
		"0123abcd-20260103T000000Z-70-000000000000000a":       "own",
		"0123abcd-20260103T000000Z-extra-70-000000000000000a": "own",
		"0123abcd-20260103T000000Z-71-000000000000000a":       "uncontained",
		"0123abcd-20260103T000000Z-extra-71-000000000000000a": "uncontained",
		"0123abcd-20260103T000000Z-70-000000000000000b":       "uncontained",

		// These are from around the start of the series.
		"20260102T000000Z":                              "own",
		"20260102T000001Z":                              "foreign",
		"ffffffff-20260102T000000Z":                     "foreign",
		"ffffffff-20260102T000000Z-70-000000000000000b": "uncontained",
		"ffffffff-20260102T000001Z-70-000000000000000a": "foreign",

		// These were made under a clock that was ahead.
		"0123abcd-20260104T005959Z":                     "own",
		"0123abcd-20260104T010000Z":                     "future",
		"0123abcd-20260104T010000Z-70-000000000000000b": "uncontained",
		"ffffffff-20260104T010000Z":                     "",

		// kmsd does not write these names.
		"0123abcd-20260103T000000Z-070-000000000000000b": "",
		"0123abcd-20260105T000000Z-70":                   "",
		"manual":                                         "",
	} {
		files := []string{names.prefix + name + ".backup"}
		own, foreign := names.split(files, now)
		var got string
		for kind, count := range map[string]int{
			"own": len(own), "foreign": len(foreign), "uncontained": len(names.uncontained(files)), "future": len(names.future(files, now)),
		} {
			got += strings.Repeat(kind, count)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
		if len(own) == 1 && own[0].isRegular() == strings.Contains(name, "extra") {
			t.Errorf("%s is regular: got %t", name, own[0].isRegular())
		}
	}
}
