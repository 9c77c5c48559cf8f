package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/node/doctor"
	"github.com/kmsd/kmsd/internal/test/manual"
)

func TestWarningsDocument(t *testing.T) {
	t.Parallel()
	table := "| kind | level | meaning | fix |\n|---|---|---|---|\n"
	for _, k := range doctor.Kinds {
		fix := "`" + strings.ReplaceAll(k.Fix, "|", `\|`) + "`"
		if k.Is(doctor.Compare) {
			fix = "[compare it](../operate/bad-day.md)"
		}
		table += fmt.Sprintf("| `%s` | %s | %s | %s |\n", k.ID, k.Level, k.Title, fix)
	}
	wantSection(t, manual.Warnings, "the table of warnings", table)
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
