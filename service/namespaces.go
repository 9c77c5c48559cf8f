package service

import (
	"cmp"
	"slices"

	"github.com/kmsd/kmsd/wire/apis"
)

// A Namespace is an API service that kmsd serves.
type Namespace struct {
	Name  string // as in actions: "kms"
	Title string // AWS's full name of the service
}

// Namespaces lists all services, sorted by name.
var Namespaces = namespaces()

func namespaces() (list []Namespace) {
	for _, s := range apis.Served.Services() {
		list = append(list, Namespace{Name: s.Name, Title: s.Title})
	}
	slices.SortFunc(list, func(a, b Namespace) int { return cmp.Compare(a.Name, b.Name) })
	return list
}
