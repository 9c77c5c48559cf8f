package esdk

import (
	"io"
	"runtime"
	"sync"
)

// maxWorkers is enough for the input or the output to be the bottleneck, since neither is parallel.
const maxWorkers = 6

// A worker processes one batch of a stream at a time, in its own buffer.
type worker interface {
	// read reads the next batch and reports whether it is the last. Workers read one at a time.
	read() (last bool, err error)
	// transform encrypts or decrypts the batch, in parallel with the other workers.
	transform() ([]byte, error)
	// wipe erases the buffer.
	wipe()
}

// workerCount returns how many workers to run, given the size of each one's buffer.
func workerCount(bufferSize int64) int {
	affordable := int(max(1, MaxFrameLength/bufferSize))
	return min(runtime.GOMAXPROCS(0)+1, maxWorkers, affordable)
}

// pipeline is a ring of workers that pass on two turns: one to read, and one to write. That keeps
// the batches in order, and each batch in one core's cache.
type pipeline struct {
	dst                 io.Writer
	readTurn, writeTurn []chan struct{}
	result              chan error
	stopped             chan struct{}
}

// runPipeline writes the transformed batches to dst, up to the last one or the first that fails.
// It never writes after it has returned. After an error, one read may still be pending.
func runPipeline(dst io.Writer, workers int, newWorker func() worker) error {
	p := &pipeline{dst: dst, result: make(chan error), stopped: make(chan struct{})}
	for range workers {
		p.readTurn = append(p.readTurn, make(chan struct{}, 1))
		p.writeTurn = append(p.writeTurn, make(chan struct{}, 1))
	}
	p.readTurn[0] <- struct{}{}
	p.writeTurn[0] <- struct{}{}
	var running sync.WaitGroup
	for i := range workers {
		running.Go(func() { p.work(i, newWorker()) })
	}
	err := <-p.result
	close(p.stopped)
	if err == nil {
		running.Wait()
	}
	return err
}

func (p *pipeline) work(i int, w worker) {
	defer w.wipe()
	next := (i + 1) % len(p.readTurn)
	for p.await(p.readTurn[i]) {
		last, err := w.read()
		if err == nil && !last {
			p.readTurn[next] <- struct{}{}
		}
		var output []byte
		if err == nil {
			output, err = w.transform()
		}
		if !p.await(p.writeTurn[i]) {
			return
		}
		if err == nil && len(output) > 0 {
			_, err = p.dst.Write(output)
		}
		if err != nil || last {
			p.result <- err
			return
		}
		p.writeTurn[next] <- struct{}{}
	}
}

// await waits for a turn, and returns false if the pipeline has stopped.
func (p *pipeline) await(turn chan struct{}) bool {
	select {
	case <-turn:
		return true
	case <-p.stopped:
		return false
	}
}
