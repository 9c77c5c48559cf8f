package service

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// actionNamed returns the action with a name in any case. It has no operation if none needs it.
func (s *Service) actionNamed(name string) action {
	if a, ok := s.actionIndex()[strings.ToLower(name)]; ok {
		return a
	}
	return action{name: name}
}

// indexActions returns the actions by their names in lower case. If several operations need an
// action, it belongs to the one that it is named after, or else to one of its own service.
func (s *Service) indexActions() map[string]action {
	index := map[string]action{}
	add := func(a action) {
		key := strings.ToLower(a.name)
		if old, ok := index[key]; !ok || a.affinity() > old.affinity() {
			index[key] = a
		}
	}
	byName := func(a, b *Operation) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Name, b.Name))
	}
	for _, op := range slices.SortedFunc(maps.Values(s.ops), byName) {
		if op.Open || op.Public {
			add(action{name: op.Service + ":" + op.Name, op: op, open: true})
		}
		for _, name := range op.Actions() {
			add(action{name: name, op: op, rule: op.rule(name)})
		}
	}
	for _, name := range roleActions {
		index[strings.ToLower(name)] = action{name: name}
	}
	return index
}

// affinity ranks how closely the action's operation corresponds to its name.
func (a *action) affinity() int {
	switch service, name, _ := strings.Cut(a.name, ":"); {
	case service != a.op.Service:
		return 0
	case name != a.op.Name:
		return 1
	}
	return 2
}
