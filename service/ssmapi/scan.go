package ssmapi

import (
	"iter"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/pagetoken"
)

// A scan is one page of a list of parameters. It visits only the ranges of the indexes that a filter
// on Name or Path leaves, and stops after maxVisits parameters. Its cost therefore does not depend on
// how many parameters there are.
type scan struct {
	view            *fsm.View
	account, region string
	// ranges has one range for each value. The ranges do not overlap.
	ranges              filter
	query               pagetoken.Query
	maxTaken, maxVisits int
}

// A verdict is what a page does with a parameter.
type verdict int

const (
	skipped verdict = iota
	taken
	deferred // the page is full without it
)

// narrowest returns the ranges that contain all parameters that can match the filters.
func narrowest(filters []filter) filter {
	name, path := findFilter(filters, "Name"), findFilter(filters, "Path")
	switch {
	case name != nil && name.option == optionEquals:
		return *name
	case path != nil && path.option == optionOneLevel:
		return *path
	case name != nil && name.option == optionBeginsWith:
		return withoutNested(*name)
	case path != nil:
		return withoutNested(*path)
	}
	return filter{option: optionRecursive, values: []string{""}}
}

// withoutNested removes the sorted prefixes that a shorter one covers.
func withoutNested(f filter) filter {
	outer := []string{f.values[0]}
	for _, prefix := range f.values[1:] {
		if !strings.HasPrefix(prefix, outer[len(outer)-1]) {
			outer = append(outer, prefix)
		}
	}
	f.values = outer
	return f
}

// run offers the parameters that follow a token to visit. It returns the token of the next page, or
// nil after the last parameter.
func (s *scan) run(token *string, visit func(*fsm.Parameter) (verdict, error)) (*string, error) {
	first, after, err := s.start(token)
	if err != nil {
		return nil, err
	}
	visits, count := 0, 0
	for at := first; at < len(s.ranges.values); at, after = at+1, "" {
		for p := range s.inRange(s.ranges.values[at], after) {
			v := deferred
			if visits < s.maxVisits && count < s.maxTaken {
				v, err = visit(p)
			}
			switch {
			case err != nil:
				return nil, err
			case v == deferred:
				return s.query.Token(strconv.Itoa(at) + " " + after), nil
			case v == taken:
				count++
			}
			visits, after = visits+1, p.Path
		}
	}
	return nil, nil
}

// start returns the range in which a page begins, and the last path in it that earlier pages visited.
func (s *scan) start(token *string) (at int, after string, err error) {
	position, ok := s.query.Position(token)
	if ok && position == "" {
		return 0, "", nil
	}
	number, after, _ := strings.Cut(position, " ")
	if at, err = strconv.Atoi(number); err != nil || at < 0 {
		return 0, "", errNextToken
	}
	return at, after, nil
}

func (s *scan) inRange(value, after string) iter.Seq[*fsm.Parameter] {
	switch s.ranges.option {
	case optionOneLevel:
		return s.view.ChildParameters(s.account, s.region, value, after)
	case optionEquals:
		return func(yield func(*fsm.Parameter) bool) {
			if p, ok := s.view.Parameter(fsm.ParameterID{Account: s.account, Region: s.region, Path: value}); ok && after == "" {
				yield(p)
			}
		}
	}
	return s.view.Parameters(s.account, s.region, value, after)
}
