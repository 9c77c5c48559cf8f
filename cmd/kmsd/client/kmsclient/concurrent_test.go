package kmsclient_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

func TestReadEachKeepsTheOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		delays := []time.Duration{5, 4, 3, 2, 1}
		got, err := kmsclient.ReadEach(3, delays, func(d time.Duration) (time.Duration, error) {
			time.Sleep(d)
			return d, nil
		})
		if err != nil || !slices.Equal(got, delays) {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

func TestReadEachStopsWithTheFirstItemsError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		_, err := kmsclient.ReadEach(3, []time.Duration{5, 4, 3, 2, 1}, func(d time.Duration) (int, error) {
			calls.Add(1)
			time.Sleep(d)
			return 0, errors.New(d.String())
		})
		if fmt.Sprint(err) != "5ns" || calls.Load() != 3 {
			t.Errorf("got %v after %d calls", err, calls.Load())
		}
	})
}
