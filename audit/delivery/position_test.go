package delivery_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"
)

// withoutSum returns a position file as stored data may have it.
func withoutSum(text []byte) []byte {
	return regexp.MustCompile(`,"sum":"[0-9a-f]+"`).ReplaceAll(text, nil)
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func writeFile(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestDamagedPlace: whatever has happened to the file, the Sender starts and skips no record.
func TestDamagedPlace(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	file := filepath.Join(p.dir, "sent")
	p.write(t, 12)
	stop(p.start(t, &memory{}), time.Minute)
	sound := readFile(t, file)
	p.write(t, 90) // several files
	send := func() []string {
		m := &memory{}
		stop(p.start(t, m), time.Minute)
		return m.all()
	}
	damaged := [][]byte{nil, []byte("x"), []byte(`{"seq":50}`), []byte(`{"seq":50,"hash":"00"}`), []byte(`{"seq":-1}`),
		[]byte(`{"seq":90,"hash":"` + string(bytes.Repeat([]byte("0"), 64)) + `"}`)}
	for _, whole := range [][]byte{sound, withoutSum(sound)} {
		writeFile(t, file, whole)
		if got := send(); len(got) != 90 {
			t.Errorf("with %s the target got %d records, want 90", whole, len(got))
		}
		damaged = append(damaged, whole[:len(whole)/2], bytes.Replace(whole, []byte(":12,"), []byte(":92,"), 1))
		for i := 0; i < len(whole)*8; i += 37 {
			flipped := slices.Clone(whole)
			flipped[i/8] ^= 1 << (i % 8)
			damaged = append(damaged, flipped)
		}
	}
	for _, text := range damaged {
		writeFile(t, file, text)
		if got := send(); len(got) < 90 || got[len(got)-90] != "event-13" {
			t.Errorf("with %q the target got only %d records", text, len(got))
		}
	}

	if err := errors.Join(os.Remove(file), os.MkdirAll(filepath.Join(file, "x"), 0o700)); err != nil {
		t.Fatal(err)
	}
	wantAll(t, send(), p.n)
	if got := send(); len(got) != 0 {
		t.Errorf("after a directory was in the file's place, %d records are sent at each start", len(got))
	}
}
