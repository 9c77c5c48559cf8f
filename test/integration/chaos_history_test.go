//go:build netns

package integration_test

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// A value is the content of a register, or a client's reading of it. Any other response, for
// example from a node that does not know the register, matches no state.
type value string

const (
	on  value = "on"
	off value = "off"
)

// A historyInput is the input of an operation: a write of a value, or a read.
type historyInput struct {
	write value // empty for a read
	at    string
}

// never is the return time of an operation whose outcome is unknown.
const never = math.MaxInt64

// toggled models a register that is initially on.
var toggled = porcupine.Model{
	Init: func() any { return on },
	Step: func(state, input, output any) (bool, any) {
		if d := input.(historyInput); d.write != "" {
			return true, d.write
		}
		return state == output, state
	},
	DescribeOperation: func(input, output any) string { return describeInput(input.(historyInput), output.(value)) },
	DescribeState:     func(state any) string { return string(state.(value)) },
}

func describeInput(d historyInput, v value) string {
	if d.write != "" {
		return fmt.Sprintf("%s: set %s", d.at, d.write)
	}
	return fmt.Sprintf("%s: %s", d.at, v)
}

// checkTimeout bounds the linearizability check of one register. It takes milliseconds, unless
// something is wrong with the test.
const checkTimeout = 20 * time.Second

// A violation is a history that is not linearizable.
type violation struct {
	register      string
	visualization string // path of the visualization; removed if the violation was expected
	excerpt       string
}

func (v *violation) Error() string {
	return fmt.Sprintf("%s: the history is not linearizable. A visualization is in %s\n%s", v.register, v.visualization, v.excerpt)
}

// checkHistory returns a violation, and writes a visualization to dir, if the history is not
// linearizable.
func checkHistory(dir, name string, history []porcupine.Operation) error {
	result, info := porcupine.CheckOperationsVerbose(toggled, history, checkTimeout)
	switch result {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("%s: %d operations were not checked within %v", name, len(history), checkTimeout)
	}
	visualization, err := os.CreateTemp(dir, "history-*.html")
	if err == nil {
		err = errors.Join(porcupine.Visualize(toggled, info, visualization), visualization.Close())
	}
	if err != nil {
		return fmt.Errorf("drawing a violation: %w\n%s", err, excerpt(history))
	}
	return &violation{name, visualization.Name(), excerpt(history)}
}

// excerptLength is how much history is printed before the first operation that cannot be linearized.
const excerptLength = 1500 * time.Millisecond

// excerpt describes the operations around the first one that cannot be linearized.
func excerpt(history []porcupine.Operation) string {
	byReturn := slices.SortedFunc(slices.Values(history), func(a, b porcupine.Operation) int { return cmp.Compare(a.Return, b.Return) })
	first := sort.Search(len(byReturn), func(i int) bool {
		return porcupine.CheckOperationsTimeout(toggled, known(history, byReturn[i].Return), checkTimeout) != porcupine.Ok
	})
	if first == len(byReturn) {
		return "No single operation causes it."
	}
	wrong := byReturn[first]
	slices.SortFunc(history, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	var b strings.Builder
	for _, o := range history {
		if o.Call > wrong.Return || o.Return < wrong.Call-excerptLength.Nanoseconds() {
			continue
		}
		fmt.Fprintf(&b, "%s to %s  %s", seconds(o.Call), seconds(o.Return), describeInput(o.Input.(historyInput), o.Output.(value)))
		if o == wrong {
			b.WriteString("   <- contradicts the others")
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// known returns the history as of a given time: the operations that had returned, and the writes
// that had started and may or may not have taken effect.
func known(history []porcupine.Operation, at int64) (out []porcupine.Operation) {
	for _, o := range history {
		switch {
		case o.Return <= at:
			out = append(out, o)
		case o.Call <= at && o.Input.(historyInput).write != "":
			o.Return = never
			out = append(out, o)
		}
	}
	return out
}

func seconds(ns int64) string {
	if ns == never {
		return "   never"
	}
	return fmt.Sprintf("%8.3f", time.Duration(ns).Seconds())
}
