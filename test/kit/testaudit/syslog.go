package testaudit

import (
	"bufio"
	"crypto/tls"
	"sync"
	"testing"
)

// ServeSyslog starts a syslog server and returns its address. Each piece of text that it reads goes
// to got.
func ServeSyslog(t *testing.T, certFile, keyFile string, got func(text string)) string {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatal(err)
	}
	var served sync.WaitGroup
	served.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			served.Go(func() {
				defer conn.Close()
				for in := bufio.NewReader(conn); ; {
					text, err := in.ReadString('}')
					if got(text); err != nil {
						return
					}
				}
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		served.Wait()
	})
	return l.Addr().String()
}
