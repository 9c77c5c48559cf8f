package httpapi_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/httpapi"
)

// BenchmarkConnection measures one signed Encrypt on an open HTTP/1.1 connection, with and without
// the fast path. The service does nothing, and the client does not allocate.
func BenchmarkConnection(b *testing.B) {
	b.Run("net/http", func(b *testing.B) { benchmarkConnection(b, true) })
	b.Run("fast path", func(b *testing.B) { benchmarkConnection(b, false) })
}

func benchmarkConnection(b *testing.B, disableFastPath bool) {
	response := []byte(`{"CiphertextBlob":"` + strings.Repeat("A", 200) + `"}`)
	addr := start(b, newFakeService(b), func(c *httpapi.Config) {
		c.Backend = benchService{answer: response, fake: newFakeService(b)}
		c.Logger = slog.New(slog.DiscardHandler)
		c.DisableFastPath = disableFastPath
	})
	conn := dial(b, addr)
	request := []byte(signedKMS(b, addr, "Encrypt", `{"KeyId":"alias/a","Plaintext":"AAAA"}`))
	buffer := make([]byte, 4<<10)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := conn.Write(request); err != nil {
			b.Fatal(err)
		}
		for size := 0; !bytes.HasSuffix(buffer[:size], response); {
			n, err := conn.Read(buffer[size:])
			if err != nil {
				b.Fatalf("after %q: %v", buffer[:size], err)
			}
			size += n
		}
	}
}
