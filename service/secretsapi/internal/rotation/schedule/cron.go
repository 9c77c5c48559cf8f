package schedule

import (
	"errors"
	"slices"
	"strings"
	"time"
)

// searchDays covers the longest gap of any expression: 40 years without a fifth Sunday in February.
const searchDays = 41 * 366

// A cron is a parsed cron() expression.
type cron struct {
	hours, months []int // ascending
	matchesDay    func(time.Time) bool
}

// A field describes the values of one field of an expression.
type field struct {
	low, high int
	names     []string // of the values from low on
}

var (
	hourField    = field{low: 0, high: 23}
	dayField     = field{low: 1, high: 31}
	monthField   = field{1, 12, strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")}
	weekdayField = field{1, 7, strings.Fields("SUN MON TUE WED THU FRI SAT")}
)

// parseCron parses the fields: minutes, hours, day of month, month, day of week and year.
func parseCron(text string) (*cron, error) {
	f := strings.Fields(strings.ToUpper(text))
	switch {
	case len(f) != 6:
		return nil, errors.New("a cron expression must have six fields")
	case f[0] != "0" && f[0] != "00" || f[5] != "*":
		return nil, errors.New("in a cron expression, the minutes must be 0 and the year must be *")
	case (f[2] == "?") == (f[4] == "?"):
		return nil, errors.New("in a cron expression, either the day of the month or the day of the week must be ?")
	}
	c := &cron{hours: hourField.parse(f[1]), months: monthField.parse(f[3]), matchesDay: parseDay(f[2])}
	if f[2] == "?" {
		c.matchesDay = parseWeekday(f[4])
	}
	return c, c.check()
}

func (c *cron) check() error {
	if c.hours == nil || c.months == nil || c.matchesDay == nil {
		return errors.New("the cron expression has an invalid hour, day or month")
	}
	if c.shortestGap() < minHours {
		return errors.New("rotation windows must start at least 4 hours apart")
	}
	if _, ok := c.next(time.Unix(0, 0).UTC()); !ok {
		return errors.New("the cron expression matches no date")
	}
	return nil
}

// parseDay returns nil if the text is invalid, and so does parseWeekday.
func parseDay(text string) func(time.Time) bool {
	if text == "L" {
		return func(t time.Time) bool { return t.AddDate(0, 0, 1).Day() == 1 }
	}
	if days := dayField.parse(text); days != nil {
		return func(t time.Time) bool { return slices.Contains(days, t.Day()) }
	}
	return nil
}

func parseWeekday(text string) func(time.Time) bool {
	if text == "L" { // the last day of the week
		text = "SAT"
	}
	inWeek := func(time.Time) bool { return true }
	name, last := strings.CutSuffix(text, "L")
	if last {
		inWeek = func(t time.Time) bool { return t.AddDate(0, 0, 7).Month() != t.Month() }
	} else if before, digits, ok := strings.Cut(text, "#"); ok {
		week, valid := number(digits, 1, 5)
		if !valid {
			return nil
		}
		name, inWeek = before, func(t time.Time) bool { return (t.Day()+6)/7 == week }
	}
	weekdays := weekdayField.parse(name)
	if _, single := weekdayField.value(name); weekdays == nil || name != text && !single {
		return nil
	}
	return func(t time.Time) bool { return slices.Contains(weekdays, int(t.Weekday())+1) && inWeek(t) }
}

// parse returns the values of a comma-separated list in ascending order, or nil if it is invalid.
func (f field) parse(text string) (values []int) {
	for item := range strings.SplitSeq(text, ",") {
		first, last, step, ok := f.parseItem(item)
		if !ok {
			return nil
		}
		size := f.high - f.low + 1
		for i := 0; i <= (last-first+size)%size; i += step { // a range such as FRI-MON wraps around
			values = append(values, f.low+(first-f.low+i)%size)
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// parseItem parses a value, a range or *, with an optional step.
func (f field) parseItem(item string) (first, last, step int, ok bool) {
	span, digits, stepped := strings.Cut(item, "/")
	step, ok = 1, true
	if stepped {
		step, ok = number(digits, 1, f.high-f.low+1)
	}
	if span == "*" || span == "" && stepped {
		return f.low, f.high, step, ok
	}
	from, to, isRange := strings.Cut(span, "-")
	first, validFirst := f.value(from)
	last, validLast := f.value(to)
	switch {
	case isRange:
		return first, last, step, ok && validFirst && validLast
	case stepped:
		return first, f.high, step, ok && validFirst
	}
	return first, first, step, validFirst
}

func (f field) value(text string) (int, bool) {
	if i := slices.Index(f.names, text); i >= 0 {
		return f.low + i, true
	}
	return number(text, f.low, f.high)
}

// shortestGap returns the fewest hours between two windows, if there are windows every day.
func (c *cron) shortestGap() int {
	gap := c.hours[0] + 24 - c.hours[len(c.hours)-1]
	for i := 1; i < len(c.hours); i++ {
		gap = min(gap, c.hours[i]-c.hours[i-1])
	}
	return gap
}

// next returns the first start of a window after a time.
func (c *cron) next(after time.Time) (time.Time, bool) {
	for i := range searchDays {
		date := after.Truncate(day).Add(time.Duration(i) * day)
		if !slices.Contains(c.months, int(date.Month())) || !c.matchesDay(date) {
			continue
		}
		for _, hour := range c.hours {
			if start := date.Add(time.Duration(hour) * time.Hour); start.After(after) {
				return start, true
			}
		}
	}
	return time.Time{}, false
}
