package keycmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// A gap says why a fact may be incomplete.
type gap struct {
	Incomplete string `json:"incomplete,omitempty"`
	// failure is the short reason why a lookup failed, by which a table groups failed lookups.
	failure string
}

// failed reports whether there is an error, and records the first line of the first one.
func (g *gap) failed(err error) bool {
	if err == nil || g.failure != "" {
		return err != nil
	}
	g.Incomplete, _, _ = strings.Cut(err.Error(), "\n")
	switch cause := kmsclient.CauseOf(err); {
	case cause == kmsclient.AccessDenied:
		g.failure = "no permission"
	case cause == kmsclient.Unavailable, errors.Is(err, context.DeadlineExceeded):
		g.failure = "no answer in time"
	default:
		g.failure = g.Incomplete
	}
	return true
}

// A partialList is a list, with the reason why it may be incomplete.
type partialList[T any] struct {
	Items []T `json:"items"`
	gap
}

func emptyList[T any]() partialList[T] { return partialList[T]{Items: []T{}} }

// mayHaveItems reports whether the list has items or is incomplete.
func (l *partialList[T]) mayHaveItems() bool { return len(l.Items) > 0 || l.Incomplete != "" }

func texts[T fmt.Stringer](items []T) (list []string) {
	for _, item := range items {
		list = append(list, item.String())
	}
	return list
}
