package keycmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

// A gap says why a fact may be incomplete.
type gap struct {
	Incomplete string `json:"incomplete,omitempty"`
	// failure is set if a lookup failed. It is the same for all lookups that failed for one reason.
	failure string
}

// failed records the first line of the first error.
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

// A partialList says why it may be incomplete.
type partialList[T any] struct {
	Items []T `json:"items"`
	gap
}

func emptyList[T any]() partialList[T] { return partialList[T]{Items: []T{}} }

// mayHaveItems reports false only if the list is known to be empty.
func (l *partialList[T]) mayHaveItems() bool { return len(l.Items) > 0 || l.Incomplete != "" }

func texts[T fmt.Stringer](items []T) (list []string) {
	for _, item := range items {
		list = append(list, item.String())
	}
	return list
}
