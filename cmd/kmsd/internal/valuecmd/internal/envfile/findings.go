package envfile

import (
	"fmt"
	"strings"
)

// Lines are line numbers in ascending order.
type Lines []int

// maxRanges keeps a message short if a file is of another kind altogether.
const maxRanges = 20

// String returns a text such as "line 3" or "lines 3, 7-9".
func (l Lines) String() string {
	if len(l) == 1 {
		return fmt.Sprint("line ", l[0])
	}
	var ranges []string
	first := 0
	for i, line := range l {
		if i > 0 && line == l[i-1]+1 {
			ranges[len(ranges)-1] = fmt.Sprintf("%d-%d", first, line)
			continue
		}
		if len(ranges) == maxRanges {
			return fmt.Sprintf("lines %s and %d more", strings.Join(ranges, ", "), len(l)-i)
		}
		first = line
		ranges = append(ranges, fmt.Sprint(line))
	}
	return "lines " + strings.Join(ranges, ", ")
}

type finding struct {
	reason string
	lines  Lines
}

// findings group lines by what is wrong with them.
type findings []*finding

func (all *findings) add(line int, reason string) {
	for _, f := range *all {
		if f.reason == reason {
			f.lines = append(f.lines, line)
			return
		}
	}
	*all = append(*all, &finding{reason, Lines{line}})
}

func (all *findings) messages() []string {
	var messages []string
	for _, f := range *all {
		messages = append(messages, fmt.Sprintf("%s: %s", f.lines, f.reason))
	}
	return messages
}
