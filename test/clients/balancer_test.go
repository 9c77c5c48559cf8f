package clients_test

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testport"
)

// TestBalancerFindsNodesLater starts HAProxy with the shipped configurations while DNS cannot
// resolve the nodes, as after a power failure. HAProxy must use them once they resolve.
func TestBalancerFindsNodesLater(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"haproxy.cfg", "requests.cfg"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			names := newNameServer(t)
			cmd := exec.CommandContext(t.Context(), "haproxy", "-db", "-f", balancerConfig(t, name, names.addr()))
			out, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				_ = cmd.Process.Kill()
				_ = cmd.Wait()
			})
			limit := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
			defer limit.Stop()
			missing := map[string]bool{"kms1": true, "kms2": true, "kms3": true}
			var log strings.Builder
			for lines := bufio.NewScanner(out); len(missing) > 0 && lines.Scan(); {
				log.WriteString(lines.Text() + "\n")
				for node := range missing {
					if strings.Contains(lines.Text(), "kmsd/"+node+" changed its IP from (none) to 127.0.0.1") {
						delete(missing, node)
					}
				}
			}
			if len(missing) > 0 {
				t.Errorf("HAProxy does not find %v:\n%s", missing, &log)
			}
		})
	}
}

// balancerConfig adapts a shipped file to this machine. The result queries only the given name
// server, never the machine's.
func balancerConfig(t *testing.T, name, server string) string {
	t.Helper()
	dir := t.TempDir()
	chain, key := selfSigned(t)
	shipped, err := os.ReadFile(filepath.Join("..", "..", "deploy", "haproxy", name))
	if err != nil {
		t.Fatal(err)
	}
	text := strings.NewReplacer(
		"parse-resolv-conf", "nameserver test "+server, "init-addr last,libc,none", "init-addr last,none",
		"/etc/haproxy/", dir+"/", "bind :443", "bind "+testport.Addr(t), "    user haproxy\n", "", "    group haproxy\n", "",
	).Replace(string(shipped))
	path := filepath.Join(dir, name)
	for path, text := range map[string][]byte{path: []byte(text), filepath.Join(dir, "kmsd-ca.pem"): chain, filepath.Join(dir, "kms.pem"): append(chain, key...)} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

// A nameServer answers the first queries with NXDOMAIN, and then resolves every name to 127.0.0.1
// (RFC 1035).
type nameServer struct {
	conn  net.PacketConn
	asked int // owned by serve
}

// ignorance is the number of queries that get NXDOMAIN: one for each node and address family.
const ignorance = 6

func newNameServer(t *testing.T) *nameServer {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, done := &nameServer{conn: conn}, make(chan struct{})
	go func() {
		defer close(done)
		s.serve()
	}()
	t.Cleanup(func() {
		_ = conn.Close()
		<-done
	})
	return s
}

func (s *nameServer) addr() string { return s.conn.LocalAddr().String() }

func (s *nameServer) serve() {
	for b := make([]byte, 4096); ; {
		n, from, err := s.conn.ReadFrom(b)
		if err != nil {
			return
		}
		if reply := s.reply(b[:n]); reply != nil {
			_, _ = s.conn.WriteTo(reply, from)
		}
	}
}

// reply answers the one question of a message.
func (s *nameServer) reply(question []byte) []byte {
	const header, response, noSuchName, typeA = 12, 0x80, 3, 1
	end := header
	for end < len(question) && question[end] != 0 {
		end += int(question[end]) + 1
	}
	end += 5 // the root, type and class
	if end > len(question) {
		return nil
	}
	r := append([]byte(nil), question[:end]...)
	r[2] |= response
	r[3] = 0
	clear(r[6:header]) // no records yet
	s.asked++
	switch {
	case s.asked <= ignorance:
		r[3] = noSuchName
	case r[end-3] == typeA:
		r[7] = 1
		// The name of the question, type A, class IN, valid for a second, four bytes.
		r = append(r, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 1, 0, 4, 127, 0, 0, 1)
	}
	return r
}
