package migratecmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

// The statuses of an entry.
const (
	statusRefused   = "refused"
	statusFailed    = "failed"
	statusSkipped   = "skipped"
	statusOverwrite = "overwrite"
	statusUpdate    = "update"
	statusAdopt     = "adopt"
	statusResume    = "resume"
	statusCreate    = "create"
	statusCopied    = "copied"
	statusUnchanged = "unchanged"
)

// statuses is the order of the output.
var statuses = []string{statusRefused, statusFailed, statusSkipped, statusOverwrite, statusUpdate, statusAdopt, statusResume, statusCreate, statusCopied, statusUnchanged}

// An entry is one line of the plan. It holds no value.
type entry struct {
	Status    string   `json:"status"`
	Kind      string   `json:"kind"`
	Source    string   `json:"source"`
	Target    string   `json:"target"`
	SourceARN string   `json:"sourceArn,omitempty"`
	TargetARN string   `json:"targetArn,omitempty"`
	Versions  int      `json:"versions"`
	Reason    string   `json:"reason,omitempty"`
	NotCopied []string `json:"notCopied,omitempty"`
	Remedies  []remedy `json:"remedies,omitempty"`
	// Replacements are made in a new key's policy, or in the resource policy that a remedy has.
	Replacements []replacement `json:"replacements,omitempty"`

	origin tag
	listed listedValue
	// basis is what else must be the same when the entry is carried out: a value's keys, or a key's settings.
	basis string
	// otherPolicy is set for a key whose pair has another policy.
	otherPolicy bool
	// mayWiden is set if the policy of its copy may give a program more access than the source's.
	mayWiden bool
	// stricterPolicy names a policy of the source that has a Deny which the target lacks, if any.
	stricterPolicy string
	// conditions is about the policy of its copy.
	conditions conditionDoubts
	// keys are the entries of a value's keys, without --key.
	keys []*entry
	// sourceKeys are the names of the keys that --key replaces.
	sourceKeys []string
	// cause is the error that Reason summarizes, if any.
	cause error
	// withHistory is set if all versions are written, and not only the current one.
	withHistory bool
	// outdated is set while an unfinished copy may serve an old version.
	outdated bool
	// unsynced is set if --update has found equal values, and the target's tags do not say so yet.
	unsynced bool
}

func (e *entry) writes() bool {
	return slices.Contains([]string{statusCreate, statusAdopt, statusResume, statusUpdate, statusOverwrite}, e.Status)
}

func (e *entry) needsTags() bool { return e.Status == statusUnchanged && e.unsynced }

func (e *entry) remark(text string) { e.Reason = strings.TrimPrefix(e.Reason+"; "+text, "; ") }

func (e *entry) addDoubt(text string) {
	e.remark(text)
	e.mayWiden = true
}

func (e *entry) fail(status string, err error) {
	e.Status, e.Versions, e.Reason = status, 0, transfer.Summary(err)
	e.cause = err
}

func byName(a, b *entry) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Source, b.Source))
}

func where(entries []*entry, keep func(*entry) bool) []*entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return !keep(e) })
}
