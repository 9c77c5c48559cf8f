package luks

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

func TestRetry(t *testing.T) {
	t.Parallel()
	unavailable, disabled := &kmsclient.Error{Cause: kmsclient.Unavailable}, &kmsclient.Error{Cause: kmsclient.KeyDisabled}
	for name, test := range map[string]struct {
		wait, outage, cancel time.Duration
		answer, want         error
		took                 time.Duration
		reports              int
	}{
		"at once":                 {wait: time.Minute},
		"late network":            {wait: time.Minute, outage: 29 * time.Second, took: 30 * time.Second, reports: 1},
		"no network":              {wait: 61 * time.Second, outage: time.Hour, want: unavailable, took: 61 * time.Second, reports: 1},
		"no waiting":              {outage: time.Hour, want: unavailable},
		"refusal":                 {wait: time.Minute, answer: disabled, want: disabled},
		"refusal after an outage": {wait: time.Minute, outage: 3 * time.Second, answer: disabled, want: disabled, took: 4 * time.Second, reports: 1},
		"shutdown":                {wait: time.Minute, outage: time.Hour, cancel: 5 * time.Second, want: context.Canceled, took: 5 * time.Second, reports: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, start, reports := enrolled(t), time.Now(), 0
				f.fault = func() error {
					if f.refusals[keyA] = test.answer; time.Since(start) < test.outage {
						f.refusals[keyA] = unavailable
					}
					return nil
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if test.cancel > 0 {
					time.AfterFunc(test.cancel, cancel)
				}
				key, err := kmsclient.Retry(ctx, test.wait, f.volume("").Key, func(error) { reports++ })
				if took := time.Since(start); !errors.Is(err, test.want) || (key == nil) != (err != nil) || took != test.took || reports != test.reports {
					t.Errorf("got %v after %s and %d reports", err, took, reports)
				}
			})
		})
	}
}
