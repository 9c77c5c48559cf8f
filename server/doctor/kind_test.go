package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestWordingDoesNotChangeAWarningsMeaning(t *testing.T) {
	t.Parallel()
	for _, k := range Kinds {
		w := k.New("two clusters are running: https://ana:hunter2@example.com/path")
		got := FromStatus(w)
		if strings.Contains(got.Detail, "hunter2") {
			t.Errorf("%s shows a password", k.ID)
		}
		if KindOf(w) != k || got.Level != k.Level || got.Check != string(k.Check) || got.Fix == "" || strings.Contains(got.Text, "/") {
			t.Errorf("%s: got %+v", k.ID, got)
		}
	}
}

func TestWarningsOfOtherReleases(t *testing.T) {
	t.Parallel()
	for w, want := range map[admin.Fix]string{
		{Warning: "the disk is low"}:                             Warning,
		{Warning: "something new", Kind: "later", Level: Failed}: Failed,
		{Warning: "something new", Kind: "later", Level: OK}:     Warning,
	} {
		if got := FromStatus(w).Level; got != want {
			t.Errorf("%+v: got the level %s, want %s", w, got, want)
		}
	}
}

func TestAdviceFitsTheInstallation(t *testing.T) {
	t.Parallel()
	fixes := []string{FixStart, FixRestart, FixReseal, RunOnNode, FixUnreachable("a:1", "tcp")}
	for _, k := range Kinds {
		fixes = append(fixes, k.Fix)
	}
	for _, fix := range fixes {
		for _, runs := range []string{InPod, InDev} {
			got := Host{Runs: runs, Name: "kmsd-0"}.Fit(fix)
			if strings.Contains(got, "systemctl") || strings.Contains(got, "journalctl") || strings.Contains(got, "sudoedit") {
				t.Errorf("a %s is told to run %s", runs, got)
			}
		}
		got := Host{Config: "/opt/my kmsd.yaml", Data: "/opt/data"}.Fit(fix)
		if strings.Contains(got, DefaultConfig) || strings.Contains(got, DefaultData) || strings.Contains(got, " /opt/my") {
			t.Errorf("a node with other paths is told to run %s", got)
		}
	}
}

func TestStarvation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for delay, want := range map[time.Duration]int{0: 0, 10 * time.Millisecond: 0, 100 * time.Millisecond: 1} {
			if got := Starvation(func(d time.Duration) { time.Sleep(d + delay) }); len(got) != want {
				t.Errorf("waking up %v late: got %+v", delay, got)
			}
		}
	})
}

// An interactive zsh has no comments, so their words would be further files.
func TestFixesThatTakeFilesHaveNoComment(t *testing.T) {
	data := t.TempDir()
	for _, name := range []string{"before-recovery", "before-recovery.json"} {
		if err := os.Mkdir(filepath.Join(data, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	fixes := []string{Leftovers(data)[0].Fix}
	for _, k := range Kinds {
		fixes = append(fixes, k.Fix)
	}
	for _, fix := range fixes {
		takesFiles := strings.Contains(fix, " rm ") || strings.Contains(fix, " touch ")
		if takesFiles && strings.Contains(fix, " # ") {
			t.Errorf("got %s", fix)
		}
	}
}
