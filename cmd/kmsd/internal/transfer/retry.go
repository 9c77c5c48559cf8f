package transfer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	firstBackoff = 250 * time.Millisecond
	maxBackoff   = 8 * time.Second
)

// ErrUnavailable marks an error of another client than kmsclient as worth retrying.
var ErrUnavailable = errors.New("unavailable")

// A Retrier repeats the calls to one side while that throttles them or is unavailable.
type Retrier struct {
	std    *cli.Streams
	side   string
	wait   time.Duration
	warned sync.Once
}

// NewRetrier returns a Retrier whose errors begin with side, such as "the source".
func NewRetrier(std *cli.Streams, side string, wait time.Duration) *Retrier {
	return &Retrier{std: std, side: side, wait: wait}
}

// Do never repeats a write that may have taken effect. The next run finds out whether it has.
func (r *Retrier) Do(ctx context.Context, call func() error) error {
	deadline := time.Now().Add(r.wait)
	for pause := firstBackoff; ; pause = min(2*pause, maxBackoff) {
		err := call()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return cli.ErrInterrupted
		}
		if !isUnavailable(err) || kmsclient.OutcomeOf(err) == kmsclient.Unknown || !time.Now().Before(deadline) {
			return fmt.Errorf("%s: %w", r.side, err)
		}
		r.warned.Do(func() { r.std.PrintError(fmt.Errorf("waiting up to %s for %s: %s", r.wait, r.side, Summary(err))) })
		if !sleep.For(ctx, pause/2+rand.N(pause)) {
			return cli.ErrInterrupted
		}
	}
}

// Summary leaves out the advice in a client's error, which assumes a call to kmsd's KMS.
func Summary(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return strings.TrimPrefix(line, "KMS is unavailable: ")
}

func isUnavailable(err error) bool {
	return errors.Is(err, ErrUnavailable) || kmsclient.CauseOf(err) == kmsclient.Unavailable
}

// AffectsAll reports whether the other values or rows would fail in the same way.
func AffectsAll(err error) bool {
	full := kmsclient.Code(err) == "LimitExceededException" || kmsclient.Code(err) == "ParameterLimitExceeded"
	return full || isUnavailable(err) || kmsclient.CauseOf(err) == kmsclient.Misconfigured
}
