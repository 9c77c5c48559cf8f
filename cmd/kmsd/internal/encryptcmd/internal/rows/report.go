package rows

import (
	"fmt"
	"sync/atomic"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Counts is what --check prints. Each line that is not blank is in one of the four numbers.
type Counts struct {
	Done      int `json:"done"`
	Remaining int `json:"remaining"`
	Failed    int `json:"failed"`
	Empty     int `json:"empty"`
	// Keys has the rows that were opened, by the ARN of their key.
	Keys map[string]int `json:"keys"`
}

// A report counts the rows, and tells the user about them on standard error. Only calls is shared between goroutines.
type report struct {
	Counts
	calls     atomic.Int64
	std       *cli.Streams
	verb      string // describes the rows in Remaining
	showsKeys bool
	shown     map[string]bool // the old keys whose new key has been printed

	lastFailure error
}

func newReport(std *cli.Streams, verb string) *report {
	return &report{Keys: map[string]int{}, std: std, verb: verb, shown: map[string]bool{}}
}

func (r *report) add(j *job) {
	if j.key != "" {
		r.Keys[j.key]++
	}
	switch {
	case j.err != nil:
		r.Failed++
		r.lastFailure = j.err
		r.std.PrintError(fmt.Errorf("line %d: %s", j.number, transfer.Summary(j.err)))
	case len(j.row.ciphertext) == 0:
		r.Empty++
	case j.done:
		r.Done++
	default:
		r.Remaining++
		r.showKeys(j.key, j.newKey)
	}
}

// showKeys prints a pair of keys at its first use.
func (r *report) showKeys(from, to string) {
	if !r.showsKeys || r.shown[from] {
		return
	}
	r.shown[from] = true
	if to == from {
		to = "its current material"
	}
	fmt.Fprintln(r.std.Err, safetext.Line(from+" -> "+to))
}

func (r *report) printCounts() {
	fmt.Fprintf(r.std.Err, "%d %s, %d already done, %d empty, %d failed (%s)\n",
		r.Remaining, r.verb, r.Done, r.Empty, r.Failed, plural.Counted(int(r.calls.Load()), "call"))
}
