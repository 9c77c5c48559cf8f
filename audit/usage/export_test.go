package usage

import (
	"context"
	"errors"
	"math"
	"time"
)

// Damaged reports whether Open would set a file aside.
func Damaged(path string) bool {
	_, err := checkFile(path)
	return errors.Is(err, errDamaged)
}

// Accrue does what Run does once an hour.
func (c *Counter) Accrue() { c.accrue() }

// Observe does what Run does every two seconds.
func (c *Counter) Observe() error { return c.observe() }

const SpanLines = spanLines

// Spans closes the open span, and returns all answers to a member that has counted the first line.
func (c *Counter) Spans() (answers [][]byte) {
	if s := &c.outbox.open; s.Last >= s.First {
		c.outbox.closeSpan()
	}
	for q := (spanRequest{1, math.MaxUint64}); ; {
		answer, _ := c.Answer(context.Background(), q.encode())
		list, _ := parseSpans(answer, q, c.cfg.Now())
		if len(list) == 0 {
			return answers
		}
		answers, q.after = append(answers, answer), list[len(list)-1].Last
	}
}

// AddSpans counts an answer from the writer of a log.
func (c *Counter) AddSpans(log string, answer []byte) error {
	list, err := parseSpans(answer, spanRequest{1, 1 << 40}, c.cfg.Now())
	for i := range list {
		if !c.addSpan(c.source(log), &list[i]) {
			return errDiverged
		}
	}
	return err
}

// ValidSpans reports whether AddSpans would get past parsing.
func ValidSpans(answer []byte, now time.Time) bool {
	list, _ := parseSpans(answer, spanRequest{1, 1 << 40}, now)
	return len(list) > 0
}
