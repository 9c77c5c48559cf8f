package httpapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// clientError converts err to the error that the client receives, as awstypes.AsError does. This is the
// only place that logs an unexpected error, with the request ID.
func (x *exchange) clientError(err error) *awstypes.Error {
	e, known := awstypes.AsError(err)
	switch {
	case errors.Is(err, awstypes.ErrOutcomeUnknown):
		x.log(slog.LevelError, "the outcome of a request is unknown", err)
	case errors.Is(err, awstypes.ErrUnavailable), errors.Is(err, awstypes.ErrNotLeader):
		x.log(slog.LevelDebug, "a request was refused: the node cannot serve", err)
	case known:
	case x.r.Context().Err() != nil && errors.Is(err, context.Canceled):
		x.log(slog.LevelDebug, "a client disconnected", err)
	default:
		x.log(slog.LevelError, "a request failed", err)
	}
	return e
}

func (x *exchange) log(level slog.Level, message string, err error) {
	x.server.cfg.Logger.Log(x.r.Context(), level, message, "request_id", x.id, "operation", x.route.label, "error", err)
}

// notStarted turns a timeout or cancellation before the call began into awstypes.ErrUnavailable, which
// tells the client that nothing was done.
func notStarted(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fmt.Errorf("%w: %w", awstypes.ErrUnavailable, err)
	}
	return err
}
