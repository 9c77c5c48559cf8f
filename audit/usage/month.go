package usage

import (
	"encoding/binary"
	"fmt"
	"time"
)

// A Month is a calendar month in UTC, encoded as 12 times the year plus the month, where January is
// 0.
type Month uint16

// monthSize is the size of a Month in keys of the file.
const monthSize = 2

// ParseMonth reads a month in the form 2026-12.
func ParseMonth(text string) (Month, error) {
	at, err := time.Parse("2006-01", text)
	if err != nil || at.Year() < 1970 || at.Year() > 5000 {
		return 0, fmt.Errorf("%q is not a month: use the form 2026-12", text)
	}
	return monthOf(at.Unix()), nil
}

func monthOf(seconds int64) Month {
	at := time.Unix(seconds, 0).UTC()
	return Month(at.Year()*12 + int(at.Month()) - 1)
}

func (m Month) add(months int) Month { return Month(int(m) + months) }

// begin is when the month begins.
func (m Month) begin() time.Time {
	return time.Date(int(m)/12, time.Month(m%12)+1, 1, 0, 0, 0, 0, time.UTC)
}

// String returns the month in the form 2026-12.
func (m Month) String() string { return m.begin().Format("2006-01") }

func (m Month) appendTo(dst []byte) []byte { return binary.BigEndian.AppendUint16(dst, uint16(m)) }
