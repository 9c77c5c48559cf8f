package migratecmd

// A once keeps the result of calls that several workers need. Unlike with sync.Once, the others wait on
// a channel: a goroutine that waits for a mutex stops the tests' virtual time, which the calls may need.
type once[T any] struct {
	turn  chan struct{} // full while a worker uses the fields below
	done  bool
	value T
	err   error
}

func newOnce[T any]() *once[T] { return &once[T]{turn: make(chan struct{}, 1)} }

// do returns the result of the first function that it was given.
func (o *once[T]) do(read func() (T, error)) (T, error) {
	o.turn <- struct{}{}
	defer func() { <-o.turn }()
	if !o.done {
		o.value, o.err = read()
		o.done = true
	}
	return o.value, o.err
}
