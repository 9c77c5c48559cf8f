package httpapi

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// batchPipe returns both ends of an unbuffered HTTP/2 connection.
func batchPipe() (server *batchConn, client net.Conn) {
	near, client := net.Pipe()
	c := &connection{Conn: near, all: newConnections(1, newMemory(1<<20, 100))}
	c.multiplexed.Store(true)
	return newBatchConn(c), client
}

// TestBatchDeliversEverythingInOrder writes as TLS does, and closes right after the last write.
func TestBatchDeliversEverythingInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server, client := batchPipe()
		source := rand.NewChaCha8([32]byte{})
		random := rand.New(source)
		sent := make([]byte, 1<<20)
		source.Read(sent)
		go func() {
			for rest := sent; len(rest) > 0; {
				size := min(len(rest), random.IntN(1<<random.IntN(16)))
				if n, err := server.Write(rest[:size]); n != size || err != nil {
					t.Errorf("wrote %d of %d bytes: %v", n, size, err)
				}
				rest = rest[size:]
			}
			server.Write([]byte("end"))
			server.SetWriteDeadline(time.Now())
			server.Close()
		}()
		if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, append(sent[:len(sent):len(sent)], "end"...)) {
			t.Errorf("got %d bytes that differ from the %d sent: %v", len(got), len(sent)+3, err)
		}
	})
}

func TestBatchIsSentWithoutDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server, client := batchPipe()
		defer server.Close()
		began := time.Now()
		server.Write([]byte("response"))
		if _, err := io.ReadFull(client, make([]byte, len("response"))); err != nil || time.Since(began) != 0 {
			t.Errorf("the response took %v: %v", time.Since(began), err)
		}
	})
}

func TestBatchDropsClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		then  func(*batchConn)
		after time.Duration
	}{
		"no further write": {func(c *batchConn) { c.Read(make([]byte, 1)) }, writeGrace},
		"a full batch":     {func(c *batchConn) { c.Write(make([]byte, maxBatch)) }, writeGrace},
		"Close":            {func(c *batchConn) { c.Close() }, flushGrace},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, _ := batchPipe()
				began := time.Now()
				server.Write([]byte("response"))
				synctest.Wait()
				server.SetWriteDeadline(time.Time{})
				tt.then(server)
				if _, err := server.Write([]byte("more")); err == nil || !server.closed.Load() || time.Since(began) != tt.after {
					t.Errorf("after %v: error %v, closed %v; want both after %v", time.Since(began), err, server.closed.Load(), tt.after)
				}
			})
		})
	}
}
