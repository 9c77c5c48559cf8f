// Package testport gives tests loopback ports that a process can listen on, close and listen on
// again without another process taking them. It is not part of the product.
//
// A test that can listen on port 0 does not need it. Other tests must know a port in advance: for a
// configuration file, a child process, or a node that restarts on the same address. A released
// ephemeral port is the worst choice for them, because the kernel can assign it to any new
// listener or connection.
//
// These ports are therefore outside the kernel's ephemeral range. Concurrent test binaries divide
// them into blocks: the process that listens on a block's first port owns the block until it exits.
// A binary may own several.
package testport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

const (
	lowest  = 10_000 // lower ports are left to system services
	highest = 65_535
	size    = 64 // ports of a block, the lock included
)

// A block is a range of ports that this process owns.
type block struct {
	lock  net.Listener // on the first port; never closed
	base  int
	taken [size]bool
	next  int // where the search starts, so that a port is not reused immediately
}

var (
	mu    sync.Mutex
	owned []*block // guarded by mu
)

// Addr returns an address of loopback, host and port, where nobody listens by TCP or
// UDP. It is the test's own until the test ends.
func Addr(t testing.TB) string {
	t.Helper()
	return addr(Row(t, 1))
}

// Row returns the first of n consecutive ports, each as in Addr. n must be less than 64.
func Row(t testing.TB, n int) int {
	t.Helper()
	b, port, err := reserve(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		b.mark(port-b.base, n, false)
	})
	return port
}

// Reserve is Addr for programs that are not tests. The address is the caller's until the process exits.
func Reserve() (string, error) {
	_, port, err := reserve(1)
	return addr(port), err
}

func reserve(n int) (*block, int, error) {
	mu.Lock()
	defer mu.Unlock()
	for _, b := range owned {
		if port, ok := b.take(n); ok {
			return b, port, nil
		}
	}
	for _, base := range candidates(kernelRange()) {
		l, err := net.Listen("tcp", addr(base))
		if err != nil {
			continue // another process owns it
		}
		b := &block{lock: l, base: base, next: 1}
		owned = append(owned, b)
		if port, ok := b.take(n); ok {
			return b, port, nil
		}
	}
	return nil, 0, errors.New("testport: there are no free ports")
}

// take finds n free ports of the block. The caller holds mu.
func (b *block) take(n int) (port int, ok bool) {
	for range size {
		first := b.next
		if first+n > size {
			first = 1
		}
		b.next = first + 1
		if !b.free(first, n) {
			continue
		}
		b.mark(first, n, true)
		b.next = first + n
		return b.base + first, true
	}
	return 0, false
}

func (b *block) free(first, n int) bool {
	for i := first; i < first+n; i++ {
		if b.taken[i] || !bindable(addr(b.base+i)) {
			return false
		}
	}
	return true
}

func (b *block) mark(first, n int, taken bool) {
	for i := first; i < first+n; i++ {
		b.taken[i] = taken
	}
}

// bindable reports whether the address is free. Another program, or a test process that is still
// exiting, may be listening on it.
func bindable(addr string) bool {
	defer awaitForks()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	defer l.Close()
	u, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	return u.Close() == nil
}

func addr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// candidates returns the first ports of the blocks outside the kernel's ephemeral range. The order
// starts at a random block, so that a released block is not reused immediately. If the ephemeral
// range covers all ports, it returns every block.
func candidates(low, high int) []int {
	var outside, every []int
	for base := lowest; base+size-1 <= highest; base += size {
		every = append(every, base)
		if base+size-1 < low || base > high {
			outside = append(outside, base)
		}
	}
	if len(outside) == 0 {
		outside = every
	}
	at := rand.IntN(len(outside))
	return append(outside[at:len(outside):len(outside)], outside[:at]...)
}

// kernelRange returns the kernel's ephemeral port range. Linux reports it; other systems use the
// dynamic range of RFC 6335 section 6.
func kernelRange() (low, high int) {
	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err == nil {
		_, err = fmt.Sscan(string(text), &low, &high)
	}
	if err != nil {
		return 49_152, highest
	}
	return low, high
}

// awaitForks waits for the child processes that other tests are starting. Until they call exec, they
// share sockets that this process has closed.
func awaitForks() {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
}
