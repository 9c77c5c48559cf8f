package kmsclient

import (
	"cmp"
	"sync"
	"sync/atomic"
)

// MaxReads is how many reads a command makes at once. They fit into the queue of a node with one CPU. It
// is too high for searches, and for operations with a low request quota.
const MaxReads = 32

// ReadEach calls read for up to limit items at once, and returns the results in the items' order. After a
// failure it starts no more calls, and returns the error that a plain loop would.
func ReadEach[Item, Result any](limit int, items []Item, read func(Item) (Result, error)) ([]Result, error) {
	results := make([]Result, len(items))
	errs := make([]error, len(items))
	slots := make(chan struct{}, limit)
	var running sync.WaitGroup
	var failed atomic.Bool
	for i, item := range items {
		slots <- struct{}{}
		if failed.Load() {
			break
		}
		running.Go(func() {
			results[i], errs[i] = read(item)
			if errs[i] != nil {
				failed.Store(true)
			}
			<-slots
		})
	}
	running.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return results, nil
}
