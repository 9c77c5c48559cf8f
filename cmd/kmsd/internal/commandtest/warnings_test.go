package commandtest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/test/kit/manual"
)

func TestWarningsDocument(t *testing.T) {
	t.Parallel()
	var tables []string
	for _, level := range []struct{ name, heading string }{{doctor.Failed, "Failures"}, {doctor.Warning, "Other warnings"}} {
		tables = append(tables, "## "+level.heading+"\n\n| kind | meaning | fix |\n|---|---|---|\n"+warningRows(level.name))
	}
	table := strings.Join(tables, "\n")
	wantSection(t, manual.Warnings, "the table of warnings", table)
}

var commandAtEnd = regexp.MustCompile(`: (kmsd .*)$`)

// warningRows returns the rows of a level. Consecutive kinds with the same meaning and fix share a row.
func warningRows(level string) (rows string) {
	previous := ""
	for _, k := range doctor.Kinds {
		if k.Level != level {
			continue
		}
		command, remark := doctor.SplitFix(k.Fix)
		remark = commandAtEnd.ReplaceAllString(remark, ": `$1`")
		fix := strings.TrimSpace("`" + strings.ReplaceAll(command, "|", `\|`) + "` " + remark)
		if k.Is(doctor.Compare) {
			fix = "[compare it](../operate/bad-day.md)"
		}
		rest := fmt.Sprintf(" | %s | %s |\n", k.Title, fix)
		if rest == previous {
			rows = strings.TrimSuffix(rows, rest) + ", "
		} else {
			rows += "| "
		}
		rows += "`" + k.ID + "`" + rest
		previous = rest
	}
	return rows
}

// The commands that fix the warnings of kmsd status exist, with these flags.
func TestFixesOfWarningsParse(t *testing.T) {
	t.Parallel()
	for _, k := range doctor.Kinds {
		for command := range strings.SplitSeq(k.Fix, " && ") {
			if strings.HasPrefix(command, "kmsd ") {
				wantExamplesParse(t, "", command)
			}
		}
	}
}
