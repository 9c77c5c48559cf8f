package delivery

import (
	"context"
	"net"
)

// SetDial makes the target connect through dial.
func (s *Syslog) SetDial(dial func() net.Conn) {
	s.dial = func(context.Context, string, string) (net.Conn, error) { return dial(), nil }
}
