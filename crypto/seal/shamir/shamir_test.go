package shamir_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/shamir"
)

var (
	rootKey = []byte("ThisIsThePlantedSecretOf32Bytes!")
	node    = seal.Binding{Purpose: "cluster/node"}
)

func newSeal(t *testing.T, cfg shamir.Config) *shamir.Seal {
	t.Helper()
	s, err := shamir.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// made is a new set.
type made struct {
	Set    string
	Shares []string
}

// sealed seals the root key with a new set.
func sealed(t *testing.T, needed, total int) ([]byte, made) {
	t.Helper()
	s := newSeal(t, shamir.Config{Needed: needed, Total: total, Create: true})
	out, err := s.Seal(t.Context(), rootKey, node)
	if err != nil {
		t.Fatal(err)
	}
	shares := s.TakeNewShares()
	if len(shares) != total || s.TakeNewShares() != nil {
		t.Fatalf("made %d shares", len(shares))
	}
	return out, made{strings.Split(shares[0], "-")[1], shares}
}

// closed is the seal of a node that has just started.
func closed(t *testing.T, sealed []byte) *shamir.Seal {
	t.Helper()
	s := newSeal(t, shamir.Config{Needed: 2, Total: 2})
	wantMissing(t, s, sealed, "shares of set")
	return s
}

func wantMissing(t *testing.T, s *shamir.Seal, sealed []byte, text string) {
	t.Helper()
	key, err := s.Open(t.Context(), sealed, node)
	if key != nil || !errors.Is(err, seal.ErrUnavailable) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %q, %v, want to wait: %q", key, err, text)
	}
}

func wantOpen(t *testing.T, s seal.Sealer, sealed []byte) {
	t.Helper()
	if key, err := s.Open(t.Context(), sealed, node); err != nil || !bytes.Equal(key, rootKey) {
		t.Errorf("got %q, %v", key, err)
	}
}

// TestAnyThreeOfFive gives each three of five shares, and then two and a wrong one.
func TestAnyThreeOfFive(t *testing.T) {
	t.Parallel()
	file, made := sealed(t, 3, 5)
	for a := range made.Shares {
		for b := range a {
			for c := range b {
				s := closed(t, file)
				for given, i := range []int{c, a, b} {
					wantMissing(t, s, file, fmt.Sprint(3-given))
					p, err := s.Add(made.Shares[i])
					if err != nil || p.Open != (given == 2) {
						t.Fatalf("share %d: %+v, %v", i+1, p, err)
					}
				}
				wantOpen(t, s, file)
				again, err := s.Seal(t.Context(), rootKey, node) // the same shares open it
				if err != nil || s.TakeNewShares() != nil {
					t.Fatalf("sealing again: %v", err)
				}
				wantOpen(t, s, again)
			}
		}
	}
}

func TestAddRefuses(t *testing.T) {
	t.Parallel()
	file, made := sealed(t, 2, 3)
	_, other := sealed(t, 2, 3)
	s := closed(t, file)
	if _, err := s.Add(made.Shares[1]); err != nil {
		t.Fatal(err)
	}
	first := made.Shares[0]
	for text, want := range map[string]string{
		made.Shares[1]:                 "share 2 was already entered",
		other.Shares[0]:                "share 1 belongs to set " + other.Set,
		"":                             "this is not a share",
		"1":                            "this is not a share",
		first[2:]:                      "this is not a share",
		first + "0":                    "this is not a share",
		"3" + first[1:]:                "this is not a share",
		"99999999999999999999" + first: "this is not a share",
		strings.Replace(first, first[20:21], map[bool]string{true: "1", false: "0"}[first[20] == '0'], 1): "this is not a share",
	} {
		p, err := s.Add(text)
		if p != nil || err == nil || !strings.Contains(err.Error(), want) || len(text) > 30 && strings.Contains(err.Error(), text[20:]) {
			t.Errorf("%q: got %+v, %v, want %q", text, p, err, want)
		}
	}
	wantMissing(t, s, file, "1 of 2 shares of set "+made.Set+" are missing; share numbers received: 2")
	// Type it as someone reading from paper might.
	typed := strings.NewReplacer("-", " ", "0", "o", "1", "l").Replace(strings.ToLower(first[1:]))
	if p, err := s.Add(" 1" + typed + "\n"); err != nil || !p.Open {
		t.Errorf("got %+v, %v", p, err)
	}
	wantOpen(t, s, file)
}

// TestForgedShare checks that the hash on disk detects a forged share with a valid checksum.
func TestForgedShare(t *testing.T) {
	t.Parallel()
	file, made := sealed(t, 2, 3)
	s := closed(t, file)
	if _, err := s.Add(shamir.Forge(made.Shares[0])); err == nil || err.Error() != "share 1 does not belong to the set that it names" {
		t.Errorf("got %v", err)
	}
}

// TestSharesAreForgotten checks that entered shares are dropped after a timeout and on request.
func TestSharesAreForgotten(t *testing.T) {
	t.Parallel()
	file, made := sealed(t, 2, 3)
	now := time.Now()
	s := newSeal(t, shamir.Config{Needed: 2, Total: 3, Now: func() time.Time { return now }})
	wantMissing(t, s, file, "2 shares of set")
	for _, forget := range []func(){s.Forget, func() { now = now.Add(shamir.Keep + 1) }} {
		if _, err := s.Add(made.Shares[0]); err != nil {
			t.Fatal(err)
		}
		now = now.Add(shamir.Keep)
		wantMissing(t, s, file, "1 of 2 shares")
		forget()
		wantMissing(t, s, file, "2 shares of set")
	}
	for _, share := range made.Shares[1:] {
		if _, err := s.Add(share); err != nil {
			t.Fatal(err)
		}
	}
	now = now.Add(2 * shamir.Keep)
	s.Forget()
	wantOpen(t, s, file)
}

// TestCommandAsks checks that a command prompts for shares and opens its seal in one call.
func TestCommandAsks(t *testing.T) {
	t.Parallel()
	file, made := sealed(t, 2, 2)
	typed := []string{made.Shares[0], "x", made.Shares[1]}
	var told []string
	s := newSeal(t, shamir.Config{Needed: 2, Total: 2, Ask: func(_ context.Context, why string) (string, error) {
		told = append(told, why)
		next := typed[0]
		typed = typed[1:]
		return next, nil
	}})
	wantOpen(t, s, file)
	if len(told) != 3 || !strings.HasPrefix(told[0], "2 shares") || !strings.HasPrefix(told[1], "1 of 2") || !strings.HasPrefix(told[2], "this is not a share") {
		t.Errorf("told %q", told)
	}
	gone := errors.New("nobody is there")
	s = newSeal(t, shamir.Config{Needed: 2, Total: 2, Ask: func(context.Context, string) (string, error) { return "", gone }})
	if _, err := s.Open(t.Context(), file, node); !errors.Is(err, gone) {
		t.Errorf("got %v", err)
	}
	// A pipe shows no prompt, so the error must say why its last share did not count.
	s = newSeal(t, shamir.Config{Needed: 2, Total: 2, Ask: func(_ context.Context, why string) (string, error) {
		if strings.Contains(why, "already") {
			return "", gone
		}
		return made.Shares[0], nil
	}})
	if _, err := s.Open(t.Context(), file, node); !errors.Is(err, gone) || !strings.Contains(err.Error(), "share 1 was already entered") {
		t.Errorf("got %v", err)
	}
}

// TestNobodySeesNoShares checks that a running node creates no set, because nobody would receive
// its shares.
func TestNobodySeesNoShares(t *testing.T) {
	t.Parallel()
	s := newSeal(t, shamir.Config{Needed: 2, Total: 2})
	if _, err := s.Seal(t.Context(), rootKey, node); err == nil {
		t.Error("sealed with shares that nobody has")
	}
	for _, cfg := range []shamir.Config{{Needed: 1, Total: 2}, {Needed: 3, Total: 2}, {Needed: 2, Total: 21}} {
		if _, err := shamir.New(cfg); err == nil {
			t.Errorf("%+v is possible", cfg)
		}
	}
}

// golden was sealed by the first version of the format, with two shares of three.
const golden = "4b4d5344524f4f5401067368616d69728308213054356aa0742c7b91f1de63e640cd7088032a095c5a0aa8c18090f7aa323776a59bbb5acb" +
	"6ed2705d2920d47aade6b4af1801c19fcfb793f76120fefdc7f33eb2018fdd13c5210203118e2e6b836d8da9b330df66f5a3cec718b15f13cfe078c3" +
	"01f6df3d196f8c9e7b060fab7073b2990030"

var goldenShares = []string{
	"1-HZEH7H91-C4Q3Q2RN-APKS9TQX-X6VS079N-1PVFTRTE-W5QAX966-S8D8TW6V-CR3QQG27",
	"3-HZEH7H91-XV5RFZK5-EPPCG6ZV-5ZD7N03R-MT2D3X8M-RXA9CZDH-243W5XZJ-XW48S16V",
}

func TestGolden(t *testing.T) {
	t.Parallel()
	file, err := hex.DecodeString(golden)
	if err != nil {
		t.Fatal(err)
	}
	s := closed(t, file)
	for _, share := range goldenShares {
		if _, err := s.Add(share); err != nil {
			t.Fatal(err)
		}
	}
	wantOpen(t, s, file)
}

// FuzzAdd enters arbitrary text. An accepted share must normalize to one that was generated.
func FuzzAdd(f *testing.F) {
	f.Add(goldenShares[0])
	f.Add("12" + goldenShares[0][1:])
	f.Add("> Ada's, 2027-01-04: " + strings.ReplaceAll(goldenShares[0], "-", "=E2=80=90=\n"))
	f.Fuzz(func(t *testing.T, text string) {
		again, err := shamir.Reparse(text)
		if err != nil {
			return
		}
		if twice, err := shamir.Reparse(again); err != nil || twice != again {
			t.Errorf("%q was taken for %q, and that for %q, %v", text, again, twice, err)
		}
	})
}
