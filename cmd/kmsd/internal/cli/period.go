package cli

import (
	"strconv"
	"strings"
)

// ParseDays parses a period in days, weeks or years: 90d, 2w or 1y. A year has 365 days.
func ParseDays(period string) (days int, ok bool) {
	number := strings.TrimRight(period, "dwy")
	unit := map[string]int{"d": 1, "w": 7, "y": 365}[period[len(number):]]
	n, err := strconv.ParseUint(number, 10, 16)
	return int(n) * unit, err == nil && unit > 0
}

// EndsRotation reports whether the value of --every means --off. It is nil without that flag.
func EndsRotation(every *string) bool { return every != nil && (*every == "never" || *every == "off") }
