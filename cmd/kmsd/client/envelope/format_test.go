package envelope_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

var goldenContext = map[string]string{"app": "billing", "Zone": "süd"}

func TestGoldenMessagesDecrypt(t *testing.T) {
	t.Parallel()
	for name, size := range goldenSizes {
		got, err := decrypt(golden(t, name))
		if err != nil || !bytes.Equal(got, pattern(size)) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
		m, err := envelope.Open(bytes.NewReader(golden(t, name)))
		must(t, err)
		if !maps.Equal(m.UserContext(), goldenContext) || (m.Suite == envelope.Signed) != strings.HasPrefix(name, "signed") {
			t.Errorf("%s: the header is %+v", name, m.Header)
		}
	}
}

// TestWritesWhatTheSDKWrites reproduces golden messages byte for byte from their headers.
func TestWritesWhatTheSDKWrites(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"unsigned-100", "unsigned-0"} {
		want := golden(t, name)
		m, err := envelope.Open(bytes.NewReader(want))
		must(t, err)
		if got := encrypt(t, encrypterFor(t, m.Header), goldenSizes[name]); !bytes.Equal(got, want) {
			t.Errorf("%s:\ngot  %x\nwant %x", name, got, want)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	t.Parallel()
	const batch = esdk.FrameLength
	random := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	cases := [][2]int{{1, 0}, {1, batch/17 - 1}, {1, batch / 17}, {1, batch/17 + 1}, {4096, 63 * 4096}, {4096, 126 * 4096}, {batch - 16, 2 * (batch - 16)}}
	for _, size := range []int{0, 1, batch - 1, batch, batch + 1, 9 * batch} {
		cases = append(cases, [2]int{batch, size})
	}
	for range sweep.Size(20, 2000) {
		frameLength := 1 + random.IntN(1<<random.IntN(20))
		cases = append(cases, [2]int{frameLength, random.IntN(min(1000*frameLength, 4*batch))})
	}
	for _, c := range cases {
		frameLength, size := c[0], c[1]
		var message, got bytes.Buffer
		must(t, encrypterFor(t, testHeader(frameLength)).Encrypt(&message, iotest.DataErrReader(bytes.NewReader(pattern(size)))))
		err := decryptStream(&got, iotest.HalfReader(&message), gullibleKMS{}, envelope.Policy{})
		if err != nil || !bytes.Equal(got.Bytes(), pattern(size)) {
			t.Errorf("%d bytes in frames of %d: got %d bytes, %v", size, frameLength, got.Len(), err)
		}
	}
}

func TestEveryTruncationAndExtensionIsRefused(t *testing.T) {
	t.Parallel()
	for name, size := range goldenSizes {
		message := golden(t, name)
		for end := range message {
			if err := wantRefused(t, message[:end], size, "%s cut at %d", name, end); end >= 3 && !errors.Is(err, envelope.ErrTruncated) {
				t.Errorf("%s cut at %d: %v", name, end, err)
			}
		}
		for _, extra := range [][]byte{{0}, {'\n'}, message} {
			if err := wantRefused(t, slices.Concat(message, extra), size, "%s extended", name); !errors.Is(err, envelope.ErrCorrupt) {
				t.Errorf("%s extended: %v", name, err)
			}
		}
	}
}

// TestFlippedBitsAreRefused flips one bit of every byte, or all bits in a full run.
func TestFlippedBitsAreRefused(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	for _, name := range slices.Sorted(maps.Keys(goldenSizes)) {
		message := golden(t, name)
		for at := range message {
			for _, bit := range random.Perm(8)[:sweep.Size(1, 8)] {
				message[at] ^= 1 << bit
				wantRefused(t, message, goldenSizes[name], "%s with bit %d of byte %d flipped", name, bit, at)
				message[at] ^= 1 << bit
			}
		}
	}
}

// TestRearrangedFramesAreRefused spans several batches. It also renumbers the frames, which leaves
// only their tags to expose the change.
func TestRearrangedFramesAreRefused(t *testing.T) {
	t.Parallel()
	const frameLength, count, overhead = 64 << 10, 12, 32
	const size = frameLength*count + 1
	split := func() (header []byte, frames [][]byte, final []byte) {
		message := encrypt(t, encrypterFor(t, testHeader(frameLength)), size)
		finalAt := len(message) - 41
		bodyAt := finalAt - count*(frameLength+overhead)
		return message[:bodyAt], slices.Collect(slices.Chunk(message[bodyAt:finalAt], frameLength+overhead)), message[finalAt:]
	}
	header, frames, final := split()
	_, foreign, _ := split()
	random := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	for round := range sweep.Size(32, 2000) {
		changed, i := slices.Clone(frames), random.IntN(count)
		switch j := (i + 1 + random.IntN(count-1)) % count; round % 4 {
		case 0:
			changed[i], changed[j] = changed[j], changed[i]
		case 1:
			changed = slices.Delete(changed, i, i+1)
		case 2:
			changed = slices.Insert(changed, i, frames[j])
		case 3:
			changed[i] = foreign[i]
		}
		message := slices.Concat(header, slices.Concat(changed...), final)
		wantRefused(t, message, size, "round %d", round)
		for n := range len(changed) + 1 {
			prefix := message[len(header)+n*(frameLength+overhead):]
			if n == len(changed) {
				prefix = prefix[4:]
			}
			binary.BigEndian.PutUint32(prefix, uint32(n+1))
			binary.BigEndian.PutUint32(prefix[12:], uint32(n+1))
		}
		wantRefused(t, message, size, "round %d, renumbered", round)
	}
}

// TestEmptyFinalFrameReleasesNothingEarly covers the case in which the regular frames hold all the
// plaintext.
func TestEmptyFinalFrameReleasesNothingEarly(t *testing.T) {
	t.Parallel()
	const size = 2 * esdk.FrameLength
	message := encrypt(t, encrypterFor(t, testHeader(esdk.FrameLength)), size)
	wantRefused(t, append(message, 0), size, "extended")
	for cut := 1; cut <= 41; cut += 10 {
		wantRefused(t, message[:len(message)-cut], size, "without %d bytes", cut)
	}
}

func TestOtherInputIsNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		input string
		want  error
		text  string
	}{
		{"", envelope.ErrNotEncrypted, "empty"},
		{"hello, world", envelope.ErrNotEncrypted, "kmsd encrypt"},
		{"\x02\x03\x78 an unknown suite", envelope.ErrNotEncrypted, "kmsd encrypt"},
		{"age-encryption.org/v1\n", envelope.ErrNotEncrypted, "age -d"},
		{base64.StdEncoding.EncodeToString([]byte{1, 2, 2, 0}), envelope.ErrNotEncrypted, "a ciphertext of KMS itself"},
		{base64.StdEncoding.EncodeToString(golden(t, "format1-378")), envelope.ErrUnsupported, "format 1"},
	} {
		if _, err := decrypt([]byte(c.input)); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%.20q: %v", c.input, err)
		}
	}
}

func TestEveryBase64IsRead(t *testing.T) {
	t.Parallel()
	for size := 1000; size < 1003; size++ { // each length of padding
		message := encrypt(t, encrypterFor(t, testHeader(32)), size)
		want, err := decrypt(message)
		must(t, err)
		for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding} {
			text := encoding.EncodeToString(message)
			if got, err := decrypt([]byte(" \r\n  " + text[:77] + " \t\r\n  \n  " + text[77:] + " \n")); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%d bytes: got %d and %v", size, len(got), err)
			}
			if _, err := decrypt([]byte(text[:len(text)-3])); err == nil {
				t.Errorf("%d bytes: a truncated text was read", size)
			}
		}
	}
}

// TestStrippedSignatureIsRefused forges an unsigned message with a signed one's data key.
func TestStrippedSignatureIsRefused(t *testing.T) {
	t.Parallel()
	m, err := envelope.Open(bytes.NewReader(golden(t, "signed-100")))
	must(t, err)
	m.Suite = envelope.Unsigned
	if _, err := decrypt(encrypt(t, encrypterFor(t, m.Header), 10)); !errors.Is(err, envelope.ErrCorrupt) {
		t.Errorf("got %v", err)
	}
}

func TestMalformedContextsAreRefused(t *testing.T) {
	t.Parallel()
	h := testHeader(32)
	h.Context = map[string]string{"a": "1", "b": "2"}
	message := encrypt(t, encrypterFor(t, h), 0)
	const entries = "\x00\x02\x00\x01a\x00\x011\x00\x01b\x00\x012"
	for name, changed := range map[string]string{
		"duplicate": strings.Replace(entries, "b", "a", 1),
		"not UTF-8": strings.Replace(entries, "b", "\xff", 1),
		"no entry":  "\x00\x00" + entries[2:],
		"too few":   "\x00\x01" + entries[2:],
		"too many":  "\xff\xff" + entries[2:],
	} {
		_, err := envelope.Open(bytes.NewReader(bytes.Replace(message, []byte(entries), []byte(changed), 1)))
		if !errors.Is(err, envelope.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// endless yields one byte value forever.
type endless byte

func (e endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(e)
	}
	return len(p), nil
}

// TestClaimedLengthsAreBounded is not parallel, because it measures the process's allocations.
func TestClaimedLengthsAreBounded(t *testing.T) {
	start := "\x02\x04\x78" + strings.Repeat("i", 32) + "\x00\x00"
	headerOf := func(frameLength int) string {
		var header bytes.Buffer
		e := encrypterFor(t, testHeader(frameLength))
		must(t, e.Encrypt(&header, strings.NewReader("")))
		return header.String()[:header.Len()-40]
	}
	nonce := strings.Repeat("\x00", 11) + "\x01"
	unframed := golden(t, "unframed-100")
	for name, prefix := range map[string]string{
		"65,535 keys":    start,
		"oversized keys": start + "\x00\x20",
		"regular frame":  headerOf(esdk.MaxFrameLength+1) + "\x00\x00\x00\x01" + nonce,
		"final frame":    headerOf(esdk.MaxFrameLength+1) + "\xff\xff\xff\xff\x00\x00\x00\x01" + nonce + "\x00\x40\x00\x01",
		"unframed body":  string(unframed[:len(unframed)-8-100-16]),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := decryptStream(io.Discard, io.MultiReader(strings.NewReader(prefix), endless(0xff)), gullibleKMS{}, envelope.Policy{})
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, envelope.ErrUnsupported) || allocated > 4<<20 {
			t.Errorf("%s: %v, after allocating %d bytes", name, err, allocated)
		}
	}
}

// FuzzDecrypt checks that no input panics or yields anything but a prefix of the plaintext.
func FuzzDecrypt(f *testing.F) {
	for name := range goldenSizes {
		f.Add(golden(f, name))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		got, err := decrypt(message)
		if !bytes.Equal(got, pattern(len(got))) {
			t.Fatalf("forged plaintext: %x", got)
		}
		if err == nil && !slices.Contains(slices.Collect(maps.Values(goldenSizes)), len(got)) {
			t.Fatalf("accepted a message of %d bytes", len(got))
		}
	})
}
