package kmipserver_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/server/kmipserver"
)

func TestOnlyTheKeysHolderIsServed(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		known := r.client("a", "db")
		copied := known.Certificates[0]
		copied.PrivateKey = selfSigned(t).PrivateKey
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			for name, cfg := range map[string]*tls.Config{
				"known": known.Clone(), "unknown": presenting(selfSigned(t)), "none": presenting(), "copied": presenting(copied),
			} {
				cfg.MaxVersion = version
				if got := echoes(tls.Client(r.dial(1), cfg)); got != (name == "known") {
					t.Errorf("certificate %s, %s: served is %t", name, tls.VersionName(version), got)
				}
			}
		}
		r.wantCount(handshakes, "ok", 2)
		r.wantCount(handshakes, "unknown_client", 2)
		r.wantCount(handshakes, "tls", 4)
	})
}

func TestOldClients(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		cfg := r.client("a", "db")
		cfg.MaxVersion, cfg.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}
		c := r.connect(cfg)
		host, _, _ := net.SplitHostPort(c.LocalAddr().String())
		if s := r.source; s.IP != host || s.TLSVersion != "TLSv1.2" || s.TLSCipher != "ECDHE-ECDSA-AES128-SHA secp256r1" {
			t.Errorf("the source is %+v", s)
		}
		large := message(strings.Repeat("x", 8184)) // the most that Ceph accepts
		c.Write(large)
		if n, err := c.Read(large); n != len(large) {
			t.Errorf("the first TLS record has %d bytes of %d: %v", n, len(large), err)
		}
		older := cfg.Clone()
		older.MinVersion, older.MaxVersion = tls.VersionTLS11, tls.VersionTLS11
		if echoes(tls.Client(r.dial(1), older)) {
			t.Error("TLS 1.1 is served")
		}
	})
}

func TestFraming(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		cfg, largest := r.client("a", "db"), strings.Repeat("x", kmipserver.MaxMessage-8)
		c := r.connect(cfg)
		go func() {
			for piece := range slices.Chunk(slices.Concat(message("first"), message("second")), 3) {
				c.Write(piece)
			}
			c.Write(slices.Concat(message(largest), message(largest + "x")[:8]))
		}()
		for _, want := range []string{"first", "second", largest, "too large"} {
			if !receives(c, want) {
				t.Fatalf("no response %.10s", want)
			}
		}
		for _, request := range []string{"", "GET / HTTP/1.1\r\n", string(message("panicking"))} {
			if request != "" {
				c = r.connect(cfg)
				c.Write([]byte(request))
			}
			if d := untilClosed(c); d != 0 {
				t.Errorf("%q: closed after %v", request, d)
			}
		}
		r.wantCount(dropped, "too_large", 1)
		r.wantCount(dropped, "malformed", 1)

		c = r.connect(cfg)
		clear(r.clients)
		if !echoes(c) || echoes(c) {
			t.Error("a revoked client must get one more response")
		}
	})
}

func TestTimeouts(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		cfg := r.client("a", "db")
		if d := untilClosed(r.dial(1)); d < 10*time.Second || d > 11*time.Second {
			t.Errorf("a silent peer is closed after %v", d)
		}
		r.wantCount(handshakes, "timeout", 1)
		idle := r.connect(cfg)
		time.Sleep(365 * 24 * time.Hour)
		if !echoes(idle) {
			t.Error("an idle client was disconnected")
		}
		for _, sent := range []int{1, 12} {
			c := r.connect(cfg)
			c.Write(message("12345678")[:sent])
			if d := untilClosed(c); d != 10*time.Second {
				t.Errorf("a request of which %d bytes arrive is closed after %v", sent, d)
			}
		}
		r.wantCount(dropped, "timeout", 2)
	})
}

func TestRefusalsAreLoggedWithinLimits(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		r.dial(1).Close()
		if log := r.logged(); log != "" {
			t.Errorf("a TCP check is logged: %s", log)
		}
		for range 25 {
			c := r.dial(1)
			c.Write([]byte("GET / HTTP/1.1\r\n"))
			untilClosed(c)
		}
		if n := strings.Count(r.logged(), "refused a KMIP connection"); n != 10 {
			t.Errorf("%d lines, want 10", n)
		}
		time.Sleep(time.Minute)
		echoes(tls.Client(r.dial(1), presenting(selfSigned(t))))
		if log := r.logged(); !strings.Contains(log, `err="the client is not accepted" fingerprint=`) || !strings.HasSuffix(log, "suppressed=15\n") {
			t.Errorf("the log is:\n%s", log)
		}
	})
}

func TestSilentPeersDisplaceNoClient(t *testing.T) {
	t.Parallel()
	simulate(t, 1, func(t *testing.T, r *rig) {
		cfg := r.client("a", "db")
		established, slow := r.connect(cfg), r.dial(1)
		for range 300 {
			r.dial(2)
		}
		r.wantCount(dropped, "displaced", 301-256)
		if !echoes(established) || !echoes(tls.Client(slow, cfg)) {
			t.Error("a client was displaced")
		}
	})
}

// An account gains nothing from having many clients, and a client nothing from many connections.
func TestConnectionsAreShared(t *testing.T) {
	t.Parallel()
	simulate(t, 6, func(t *testing.T, r *rig) {
		other, greedy := r.client("a", "db"), r.client("b", "greedy")
		kept := []net.Conn{r.connect(other), r.connect(other), r.connect(r.client("b", "modest"))}
		for range 10 {
			r.connect(greedy)
		}
		if !echoes(kept[2]) {
			t.Error("a client displaced a smaller one of its account")
		}
		for i := range 10 {
			r.connect(r.client("b", fmt.Sprint("client", i)))
		}
		if !echoes(kept[0]) || !echoes(kept[1]) {
			t.Error("an account displaced a smaller one")
		}
		r.wantCount(dropped, "displaced", 23-6)
	})
}

func TestBusyClientDelaysNoOther(t *testing.T) {
	t.Parallel()
	simulate(t, 100, func(t *testing.T, r *rig) {
		cfg := r.client("a", "busy")
		var busy []net.Conn
		for range 35 {
			busy = append(busy, r.connect(cfg))
		}
		for _, c := range busy {
			c.Write(message("blocking"))
		}
		time.Sleep(time.Second)
		r.connect(r.client("a", "other"))
		if r.blocked != 24 {
			t.Errorf("%d requests of one client are served at once, want 24", r.blocked)
		}
		close(r.release)
		for _, c := range busy {
			if !receives(c, "blocking") {
				t.Error("a waiting request was lost")
			}
		}
	})
}

func TestAnAccountsClientsShareItsTurns(t *testing.T) {
	t.Parallel()
	simulate(t, 100, func(t *testing.T, r *rig) {
		var busy []net.Conn
		for i := range 35 {
			busy = append(busy, r.connect(r.client("a", fmt.Sprint("client", i))))
		}
		for _, c := range busy {
			c.Write(message("blocking"))
		}
		time.Sleep(time.Second)
		r.connect(r.client("b", "other"))
		if r.blocked != 32 {
			t.Errorf("%d requests of one account are served at once, want 32", r.blocked)
		}
		close(r.release)
	})
}

func TestMessagesNeedMemory(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		r.limit = 1000
		c := r.connect(r.client("a", "db"))
		for what, size := range map[string]int{"request": 1100, "response": 600} {
			c.Write(message(strings.Repeat("x", size)))
			if !receives(c, "no memory") || !echoes(c) {
				t.Errorf("a %s beyond the limit must fail, and leave the connection usable", what)
			}
		}
		time.Sleep(time.Second)
		if !r.charge(1000) {
			t.Error("memory is still reserved")
		}
	})
}

func TestQuiesceLetsRequestsFinish(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		cfg := r.client("a", "db")
		idle, busy := r.connect(cfg), r.connect(cfg)
		busy.Write(message("blocking"))
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := r.Quiesce(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a request in progress: %v", err)
		}
		if echoes(idle) || echoes(tls.Client(r.dial(1), cfg)) {
			t.Error("a further request is served")
		}
		close(r.release)
		if !receives(busy, "blocking") || untilClosed(busy) != 0 || r.Quiesce(t.Context()) != nil {
			t.Error("the request in progress must be answered, and its connection closed")
		}
		r.Resume()
		r.connect(cfg)
	})
}
