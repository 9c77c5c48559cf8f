package envelope_test

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// sizedKMS unwraps anything to a data key of one size.
type sizedKMS struct {
	gullibleKMS
	size int
}

func (k sizedKMS) Decrypt(_ context.Context, key string, _ []byte, _ map[string]string) (kmsclient.DataKey, error) {
	return kmsclient.DataKey{Plaintext: pattern(k.size), KeyARN: key}, nil
}

func TestFormat1(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for size, suites := range map[int][]string{16: {"14", "114", "214"}, 24: {"46", "146", "346"}, 32: {"78", "178", "378"}} {
		for _, suite := range suites {
			message := golden(t, "format1-"+suite)
			open := func(message []byte) ([]byte, error) {
				var out bytes.Buffer
				err := decryptStream(&out, bytes.NewReader(message), sizedKMS{size: size}, envelope.Policy{Format1: true})
				return out.Bytes(), err
			}
			if _, err := decrypt(message); !errors.Is(err, envelope.ErrUnsupported) {
				t.Errorf("%s without the flag: %v", suite, err)
			}
			if got, err := open(message); err != nil || !bytes.Equal(got, pattern(100)) {
				t.Errorf("%s: got %x, %v", suite, got, err)
			}
			for i := range message {
				altered := bytes.Clone(message)
				altered[i] ^= 1
				for _, damaged := range [][]byte{altered, message[:i]} {
					if got, err := open(damaged); err == nil || len(got) == 100 {
						t.Fatalf("%s: damage at byte %d gives %d bytes and %v", suite, i, len(got), err)
					}
				}
			}
		}
	}
}
