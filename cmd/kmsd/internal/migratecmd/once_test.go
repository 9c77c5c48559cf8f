package migratecmd

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnceLetsTimePassWhileOthersWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		result := newOnce[int]()
		calls := 0
		read := func() (int, error) {
			time.Sleep(time.Second)
			calls++
			return calls, io.EOF
		}
		var callers sync.WaitGroup
		for range 3 {
			callers.Go(func() {
				if got, err := result.do(read); got != 1 || err != io.EOF {
					t.Errorf("got %d, %v, want the first call's result", got, err)
				}
			})
		}
		callers.Wait()
	})
}
