package doctor

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// A Kind is a row in the table of warnings.
type Kind struct {
	ID    string
	Check Check
	// Level is Warning or Failed.
	Level string
	// Title names no resource, path or error, so a support bundle may show it.
	Title string
	// Fix removes the cause or, where no single command can, shows it. PATH stands for the warning's subject.
	Fix    string
	traits []Trait
}

// A Trait says how a kind of warning is treated.
type Trait int

// The traits.
const (
	Shared   Trait = iota // it concerns the whole cluster, so the other members repeat it
	Compare               // it is about a copy that must be compared before anything else is done
	Retains               // it is about a copy that retains destroyed secrets
	Retested              // a probe tests it again, and reports that result instead
)

// These are the kinds of results about the link to a member, whose ID is their subject.
const (
	KindUnreachable = "unreachable"
	KindBlocked     = "blocked"  // the member is unreachable, but is known to run
	KindReplaced    = "replaced" // another member, or a node of another cluster, answers at its address
	KindRefused     = "handshake-refused"
)

// These are the kinds of other results that are not warnings of the status.
const (
	KindStarved   = "cpu-starved"
	KindNotIssued = "certificate-not-issued"
	KindDataDir   = "data-directory-unusable"
	KindSealed    = "awaits-shares"
)

// Kinds lists the kinds of warnings, in the order of the table.
var Kinds []*Kind

func kind(id string, check Check, level, title, fix string, traits ...Trait) *Kind {
	k := &Kind{id, check, level, title, fix, traits}
	Kinds = append(Kinds, k)
	return k
}

// Is reports whether the kind has a trait.
func (k *Kind) Is(t Trait) bool { return slices.Contains(k.traits, t) }

// New returns a warning of this kind.
func (k *Kind) New(text string) admin.Fix {
	return admin.Fix{Kind: k.ID, Level: k.Level, Warning: text, Command: k.Fix}
}

// About is New for a warning about a file or a member.
func (k *Kind) About(subject, text string) admin.Fix {
	w := k.New(text)
	w.Subject = subject
	w.Command = strings.Replace(k.Fix, "PATH", safetext.ShellQuote(subject), 1)
	return w
}

// Each returns a warning of this kind for each text.
func (k *Kind) Each(texts []string) (warnings []admin.Fix) {
	for _, text := range texts {
		warnings = append(warnings, k.New(text))
	}
	return warnings
}

// KindOf returns a warning's kind. One from a later release keeps its ID and level.
func KindOf(w admin.Fix) *Kind {
	for _, k := range Kinds {
		if k.ID == w.Kind {
			return k
		}
	}
	unknown := &Kind{ID: safetext.Line(w.Kind), Check: Node, Level: Warning, Title: "kmsd status shows a warning", Fix: ShowLog}
	if w.Level == Failed {
		unknown.Level = Failed
	}
	return unknown
}

// WarningsOf returns a member's warnings with their kinds.
func WarningsOf(texts []string, fixes []admin.Fix) (warnings []admin.Fix) {
	for i, text := range texts {
		w := admin.Fix{Warning: text}
		if i < len(fixes) {
			w = fixes[i]
		}
		k := KindOf(w)
		w.Kind = k.ID
		w.Level = k.Level
		if w.Command == "" {
			w.Command = k.Fix
		}
		warnings = append(warnings, w)
	}
	return warnings
}

// FromStatus converts a warning of kmsd status.
func FromStatus(w admin.Fix) Result {
	k := KindOf(w)
	r := k.Check.result(k.Level, k.Title, nil, w.Command)
	r.Detail = detail(strings.TrimPrefix(w.Warning, k.Title+": "))
	return Labeled(r, k.ID, w.Subject)
}

// Labeled gives a result a kind and a subject.
func Labeled(r Result, kind, subject string) Result {
	r.Kind = kind
	r.Subject = subject
	return r
}

// ForkWarning returns a warning that the member with this ID has writes which the cluster lacks, or "".
func ForkWarning(members []admin.Member, id string) string {
	for _, m := range members {
		for _, w := range WarningsOf(m.Warnings, m.Fixes) {
			byOther := w.Kind == WarnForkedMember.ID && w.Subject == id
			byItself := w.Kind == WarnForkedNode.ID && m.MemberID == id
			if byOther || byItself {
				return w.Warning
			}
		}
	}
	return ""
}
