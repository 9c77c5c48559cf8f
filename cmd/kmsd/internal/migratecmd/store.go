package migratecmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

type input = kmsclient.Input

// A store is one Region of Secrets Manager and Parameter Store, as the source or the target.
type store struct {
	client *kmsclient.Client
	retry  *transfer.Retrier
	pace   pacer
	// Of a source, only the versions to copy are read.
	isSource, currentOnly bool
}

func (s *store) String() string {
	return cmp.Or(cmp.Or(s.client.Target().Endpoints...), "AWS") + " (" + s.client.Region() + ")"
}

// locationOf returns the address and the ARN of an item. AWS has the same address with and without an endpoint for
// each service, so that adding those does not make it another source.
func (s *store) locationOf(arn string) string {
	t := s.client.Target()
	if len(t.Endpoints) == 0 || (t.IsAWS() && len(t.Services) > 0) {
		return "AWS " + arn
	}
	return strings.TrimSuffix(t.Endpoints[0], "/") + " " + arn
}

func (s *store) call(ctx context.Context, action string, in input, out any) error {
	return s.retry.Do(ctx, func() error { return s.send(ctx, action, in, out) })
}

// send is call without its retries.
func (s *store) send(ctx context.Context, action string, in input, out any) error {
	return s.pace.do(ctx, action, func(ctx context.Context) error { return s.client.Call(ctx, action, in, out) })
}

// get returns nil if there is no such item.
func (s *store) get(ctx context.Context, kind, name string) (*item, error) {
	if kind == kindSecret {
		return s.getSecret(ctx, name)
	}
	return s.getParameter(ctx, name)
}

// isUnreadable reports whether one version has no value, or none that this caller can decrypt.
func isUnreadable(err error) bool {
	return slices.Contains([]string{secretNotFound, "DecryptionFailure", "InvalidKeyId", "AccessDeniedException"}, kmsclient.Code(err))
}
