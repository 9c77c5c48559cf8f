package main

import (
	"context"
	"fmt"
	"slices"
)

// measure loads each subject in each round, and returns a row for each. The first is the baseline.
func (p *plan) measure(ctx context.Context, w work, starters ...starter) ([]row, error) {
	return p.measureEach(ctx, starters, slices.Repeat([]work{w}, len(starters)))
}

// measureEach is like measure, with a workload for each row. A single subject gets all workloads.
func (p *plan) measureEach(ctx context.Context, starters []starter, works []work) ([]row, error) {
	rows := make([]row, len(works))
	for i := range rows {
		rows[i] = row{work: works[i], base: &rows[0]}
	}
	for len(rows[0].rounds) < p.rounds {
		err := p.onNewServers(ctx, starters, func(subjects []*subject) error { return p.addRounds(ctx, subjects, rows) })
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// addRounds measures until the rows are complete, or until the servers must be replaced because one
// could start to compress audit files. That would slow whichever subject has its turn then.
func (p *plan) addRounds(ctx context.Context, subjects []*subject, rows []row) error {
	loads, err := prepareLoads(subjects, rows)
	if err != nil {
		return err
	}
	if err := measureIdle(ctx, subjects); err != nil {
		return err
	}
	for done := 0; len(rows[0].rounds) < p.rounds && !couldCompress(subjects, done); done++ {
		for i, l := range loads {
			r, err := l.turn(ctx, l.duration(p.time))
			if err != nil {
				return fmt.Errorf("%s: %s: %w", l.subject.name, l.op, err)
			}
			rows[i].name, rows[i].rounds = l.subject.name, append(rows[i].rounds, r)
		}
	}
	return chargeLastTurns(ctx, subjects)
}

func prepareLoads(subjects []*subject, rows []row) (loads []*load, err error) {
	for i, r := range rows {
		l, err := newLoad(subjects[i%len(subjects)], r.work)
		if err != nil {
			return nil, err
		}
		loads = append(loads, l)
	}
	return loads, nil
}

func newLoad(s *subject, w work) (l *load, err error) {
	l = &load{work: w, subject: s}
	if s.prepareExternal != nil {
		l.external, err = s.prepareExternal(w)
	} else {
		l.calls, err = s.prepare(w)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: preparing %s: %w", s.name, w.op, err)
	}
	if w.background != nil {
		l.beside, err = newLoad(s, *w.background)
	}
	return l, err
}

// couldCompress reports whether a log that took this many rounds may exceed neverCompressed in the
// next one.
func couldCompress(subjects []*subject, rounds int) bool {
	return rounds > 0 && slices.ContainsFunc(subjects, func(s *subject) bool {
		size := s.auditSizes().longestLog
		return size+size/int64(rounds) > neverCompressed
	})
}
