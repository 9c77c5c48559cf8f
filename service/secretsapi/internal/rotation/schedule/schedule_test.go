package schedule_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/service/secretsapi/internal/rotation/schedule"
)

// last is a Tuesday.
var last = time.Date(2026, 11, 24, 12, 30, 0, 0, time.UTC)

// windows follow the examples in AWS's "Rotation schedules".
var windows = []struct {
	expression, duration, start string
	hours                       time.Duration
}{
	{"rate(10 days)", "", "2026-12-04 00", 24},
	{"rate(1 day)", "3h", "2026-11-25 00", 3},
	{"rate(8 hours)", "", "2026-11-24 16", 1},
	{"rate(4 hours)", "4h", "2026-11-24 16", 4},
	{"rate(10 hours)", "5h", "2026-11-24 22", 2},
	{"cron(0 /8 * * ? *)", "", "2026-11-24 16", 1},
	{"cron(0 8/8 * * ? *)", "2h", "2026-11-24 16", 2},
	{"cron(0 2/10 * * ? *)", "", "2026-11-24 22", 1},
	{"cron(0 10 * * ? *)", "", "2026-11-25 10", 14},
	{"cron(0 18 ? * SAT *)", "", "2026-11-28 18", 6},
	{"cron(0 8 1 * ? *)", "", "2026-12-01 08", 16},
	{"cron(0 1 ? 1/3 SUN#1 *)", "", "2027-01-03 01", 23},
	{"cron(0 17 L * ? *)", "", "2026-11-30 17", 7},
	{"cron(0 8 ? * MON-FRI *)", "", "2026-11-25 08", 16},
	{"cron(0 8 ? * fri-mon *)", "", "2026-11-27 08", 16},
	{"cron(0 16 1,15 * ? *)", "", "2026-12-01 16", 8},
	{"cron(0 0 ? * SUNL *)", "", "2026-11-29 00", 24},
	{"cron(0 0 ? DEC 6L *)", "", "2026-12-25 00", 24},
	{"cron(0 0 29 FEB ? *)", "", "2028-02-29 00", 24},
}

func TestWindows(t *testing.T) {
	for _, w := range windows {
		s, err := schedule.Parse(schedule.Rules{Expression: w.expression, Duration: w.duration})
		if err != nil {
			t.Errorf("%s: %v", w.expression, err)
			continue
		}
		if start, end := s.Next(last); start.Format("2006-01-02 15") != w.start || end.Sub(start) != w.hours*time.Hour {
			t.Errorf("%+v: got %v to %v", w, start, end)
		}
	}
}

func TestInvalidRules(t *testing.T) {
	invalid := []schedule.Rules{
		{}, {Duration: "1h"}, {AfterDays: 1, Expression: "rate(1 day)"}, {AfterDays: 1001},
		{AfterDays: 1, Duration: "25h"}, {AfterDays: 1, Duration: "0h"}, {AfterDays: 1, Duration: "2"},
		{Expression: "rate(4 hours)", Duration: "5h"}, {Expression: "cron(0 22 * * ? *)", Duration: "3h"},
		{Expression: "cron(0 0,6 * * ? *)", Duration: "7h"},
	}
	for _, expression := range []string{
		"daily", "rate(3 hours)", "rate(0 days)", "rate(30 minutes)", "rate(99999999999999999999 days)", "cron()",
		"cron(0 8 * * ?)", "cron(5 8 * * ? *)", "cron(0 8 * * ? 2030)", "cron(0 8 * * * *)", "cron(0 8 ? * ? *)",
		"cron(0 * * * ? *)", "cron(0 1,23 * * ? *)", "cron(0 24 * * ? *)", "cron(0 0/0 * * ? *)", "cron(0 8, * * ? *)",
		"cron(0 8 30 2 ? *)", "cron(0 8 ? * 0 *)", "cron(0 8 ? * SUN#6 *)", "cron(0 8 ? * 1,2#1 *)", "cron(0 8 1 13 ? *)",
	} {
		invalid = append(invalid, schedule.Rules{Expression: expression})
	}
	for _, rules := range invalid {
		if _, err := schedule.Parse(rules); err == nil {
			t.Errorf("%+v was accepted", rules)
		}
	}
}

func FuzzSchedule(f *testing.F) {
	for _, w := range windows {
		f.Add(0, w.expression, w.duration, uint32(last.Unix()))
	}
	f.Fuzz(func(t *testing.T, days int, expression, duration string, seconds uint32) {
		s, err := schedule.Parse(schedule.Rules{AfterDays: days, Expression: expression, Duration: duration})
		if err != nil {
			return
		}
		at := time.Unix(int64(seconds), 0)
		start, end := s.Next(at)
		following, _ := s.Next(start)
		switch {
		case !start.After(at) || !end.After(start) || end.Add(-time.Second).Day() != start.Day():
			t.Errorf("the window after %v is %v to %v", at, start, end)
		case following.Before(end) || following.Sub(start) < 4*time.Hour:
			t.Errorf("the window from %v to %v is followed by %v", start, end, following)
		}
	})
}
