package store

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestRetentionWithWrongClocks(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		jump int   // of the clock, in days
		ages []int // of the files' names, in days
		want int
	}{
		"correct":                          {0, []int{50, 40, 20, 10, 0}, 1},
		"the clock has jumped":             {1000, []int{50, 40, 20, 10, 0}, 1},
		"named while the clock was behind": {0, []int{50, 9000, 9000, 10, 0}, 0},
		"all clocks are a little behind":   {0, []int{-1, 9000, 0, 0}, 0},
		"the clock is still behind":        {-8000, []int{50, 9000, 9000, 8000}, 0},
		"named while the clock was ahead":  {0, []int{60, -1000, 40, 10, 0}, 2},
	} {
		l := &Log{cfg: Config{
			Retention: Retention{Age: 30 * day}, RetentionTime: func() time.Time { return now },
			Now: func() time.Time { return now.AddDate(0, 0, c.jump) },
		}}
		var files []logFile
		for _, age := range c.ages {
			files = append(files, logFile{created: now.AddDate(0, 0, -age)})
		}
		if got := l.outdated(files); got != c.want {
			t.Errorf("%s: %d files are deleted, want %d", name, got, c.want)
		}
	}
}

func TestFileIsNotNamedByAClockThatIsBehind(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, times := range [][2]time.Time{{now.Add(-5 * day), now}, {now, now.Add(time.Minute)}, {now, {}}} {
		l := &Log{cfg: Config{Now: func() time.Time { return times[0] }, LatestTime: func() time.Time { return times[1] }}}
		if got := l.fileTime(); !got.Equal(now) {
			t.Errorf("with the times %v, a file is named by %v", times, got)
		}
	}
}

func TestRecordsOutliveAnEarlyNameOfTheNextFile(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	clock := func() time.Time { return now }
	l := &Log{cfg: Config{Dir: t.TempDir(), Retention: Retention{Age: 30 * day}, RetentionTime: clock, Now: clock}}
	var files []logFile
	for i, ages := range [][]int{{70, -1000}, {60, 10, 45}, {45}, {0}} {
		text := ""
		for _, age := range ages {
			text += `{"eventTime":"` + now.AddDate(0, 0, -age).Format(time.RFC3339) + "\"}\n"
		}
		files = append(files, newLogFile(uint64(1+10*i), now.AddDate(0, 0, -ages[0])))
		if err := os.WriteFile(filepath.Join(l.cfg.Dir, files[i].name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []int{1, 1, 2} {
		if got := l.expired(&listing{files: files}); got != want {
			t.Errorf("on %v, %d files are deleted, want %d", now, got, want)
		}
		now = now.Add(15 * day)
	}
}
