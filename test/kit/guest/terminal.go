package guest

import (
	"io"
	"net"
	"regexp"
	"sync"
	"testing"
	"time"
)

// A Terminal is a serial port of the guest.
type Terminal struct {
	conn    net.Conn
	timeout time.Duration // of each Expect
	changed chan struct{} // signals new output, and is closed when the output ends

	mu      sync.Mutex
	output  []byte // guarded by mu
	matched int    // the end of the last match in output; guarded by mu
}

func newTerminal(conn net.Conn, timeout time.Duration) *Terminal {
	term := &Terminal{conn: conn, timeout: timeout, changed: make(chan struct{}, 1)}
	go term.read()
	return term
}

func (term *Terminal) read() {
	defer close(term.changed)
	buffer := make([]byte, 4096)
	for {
		n, err := term.conn.Read(buffer)
		if err != nil {
			return
		}
		term.mu.Lock()
		term.output = append(term.output, buffer[:n]...)
		term.mu.Unlock()
		select {
		case term.changed <- struct{}{}:
		default:
		}
	}
}

// Output returns everything that the guest has written to the terminal.
func (term *Terminal) Output() string {
	term.mu.Lock()
	defer term.mu.Unlock()
	return string(term.output)
}

// Expect waits until the output after the previous match matches a regular expression. It returns
// the match and its groups.
func (term *Terminal) Expect(t testing.TB, pattern string) []string {
	t.Helper()
	re := regexp.MustCompile(pattern)
	deadline := time.After(term.timeout)
	for open := true; ; {
		if groups := term.match(re); groups != nil {
			return groups
		}
		if !open {
			t.Fatalf("the guest stopped before it printed %q", pattern)
		}
		select {
		case _, open = <-term.changed:
		case <-deadline:
			output := term.Output()
			t.Fatalf("the guest did not print %q. Its output ends with:\n%s", pattern, output[max(0, len(output)-1000):])
		}
	}
}

func (term *Terminal) match(re *regexp.Regexp) []string {
	term.mu.Lock()
	defer term.mu.Unlock()
	rest := string(term.output[term.matched:])
	if at := re.FindStringIndex(rest); at != nil {
		term.matched += at[1]
	}
	return re.FindStringSubmatch(rest)
}

// Type enters a line.
func (term *Terminal) Type(t testing.TB, line string) {
	t.Helper()
	_, err := io.WriteString(term.conn, line+"\n")
	check(t, err)
}
