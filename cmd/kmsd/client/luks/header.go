package luks

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

const (
	tokenType = "kmsd"
	// maxIDs is the number of key slots, and of tokens, in a LUKS2 header.
	maxIDs = 32
	noSlot = -1

	// A random key needs no key stretching, so the iteration count only identifies a slot. The range
	// is above cryptsetup's minimum, which scripts often force, and far below what it calibrates.
	minIterations, maxIterations = 5001, 9999
)

// A token is the JSON of a LUKS2 token of type kmsd.
type token struct {
	wrappedKey
	// Keyslots names the slot once the enrollment is complete. cryptsetup clears it when the slot is
	// removed.
	Keyslots   []string `json:"keyslots"`
	Iterations int      `json:"iterations"`
	// Generation orders the enrollments of a volume.
	Generation int `json:"generation"`
}

// An enrollment is a token and its slot.
type enrollment struct {
	token
	id   int
	slot int // or noSlot
	// ownsSlot means that the slot was created for the token, and may be removed with it.
	ownsSlot bool
	// invalid says why the token cannot be used.
	invalid error
}

func (e *enrollment) complete() bool {
	return e.invalid == nil && e.slot != noSlot && len(e.Keyslots) > 0
}

// A header is what this package needs of a LUKS2 header.
type header struct {
	uuid  string
	slots map[int]keySlot
	// dataSlots are the slots that hold the volume key, in ascending order. Other slots are unbound
	// or belong to a reencryption.
	dataSlots []int
	tokenIDs  []int
	// enrollments has all tokens of type kmsd, the newest first.
	enrollments []*enrollment
	// nullCipher means that data would be written as plaintext, or that any passphrase opens a slot.
	nullCipher bool
}

type keySlot struct {
	KDF struct {
		Type       string
		Iterations int
	}
	Area encrypted
}

// encrypted is a data segment, or the storage of a key slot.
type encrypted struct{ Encryption string }

func (e encrypted) null() bool { return strings.Contains(strings.ToLower(e.Encryption), "null") }

var uuidPattern = lazyre.New(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// parseHeader parses the output of cryptsetup luksDump --dump-json-metadata.
func parseHeader(uuid string, metadata []byte) (*header, error) {
	if !uuidPattern.MatchString(uuid) {
		return nil, errors.New("the LUKS header has no valid UUID")
	}
	var raw struct {
		Keyslots map[int]keySlot
		Tokens   map[int]json.RawMessage
		Digests  map[int]struct{ Keyslots, Segments []string }
		Segments map[string]encrypted
	}
	if json.Unmarshal(metadata, &raw) != nil || len(raw.Keyslots) > maxIDs || len(raw.Tokens) > maxIDs {
		return nil, errors.New("the LUKS header's metadata is malformed")
	}
	h := &header{uuid: uuid, slots: raw.Keyslots, tokenIDs: slices.Sorted(maps.Keys(raw.Tokens))}
	h.nullCipher = slices.ContainsFunc(slices.Collect(maps.Values(raw.Segments)), encrypted.null)
	for _, slot := range slices.Sorted(maps.Keys(h.slots)) {
		h.nullCipher = h.nullCipher || h.slots[slot].Area.null()
		for _, digest := range raw.Digests {
			if slot >= 0 && len(digest.Segments) > 0 && slices.Contains(digest.Keyslots, strconv.Itoa(slot)) {
				h.dataSlots = append(h.dataSlots, slot)
				break
			}
		}
	}
	for _, id := range h.tokenIDs {
		var kind struct{ Type string }
		if json.Unmarshal(raw.Tokens[id], &kind) == nil && kind.Type == tokenType {
			h.enrollments = append(h.enrollments, h.parseEnrollment(id, raw.Tokens[id]))
		}
	}
	slices.SortStableFunc(h.enrollments, func(a, b *enrollment) int { return cmp.Compare(b.Generation, a.Generation) })
	return h, nil
}

func (h *header) parseEnrollment(id int, text []byte) *enrollment {
	e := &enrollment{id: id, slot: noSlot}
	if json.Unmarshal(text, &e.token) != nil {
		e.token = token{}
	}
	if err := e.validate(); err != nil {
		e.invalid = fmt.Errorf("token %d is malformed: %w", id, err)
	}
	for _, slot := range h.dataSlots {
		kdf := h.slots[slot].KDF
		marked := kdf.Type == "pbkdf2" && kdf.Iterations == e.Iterations && minIterations <= e.Iterations && e.Iterations <= maxIterations
		if slices.Contains(e.Keyslots, strconv.Itoa(slot)) || marked && len(e.Keyslots) == 0 {
			e.slot, e.ownsSlot = slot, marked
			break
		}
	}
	return e
}

// current returns the newest complete enrollment, or nil.
func (h *header) current() *enrollment {
	if i := slices.IndexFunc(h.enrollments, (*enrollment).complete); i >= 0 {
		return h.enrollments[i]
	}
	return nil
}

// passphraseSlots returns the slots that this package never removes.
func (h *header) passphraseSlots() []int {
	return slices.DeleteFunc(slices.Clone(h.dataSlots), func(slot int) bool {
		return slices.ContainsFunc(h.enrollments, func(e *enrollment) bool { return e.ownsSlot && e.slot == slot })
	})
}

// plan chooses a free token ID, slot and iteration count for a new enrollment.
func (h *header) plan(key wrappedKey) (*enrollment, error) {
	e := &enrollment{wrappedKey: key, Keyslots: []string{}, Generation: 1, ownsSlot: true}
	e.id, e.slot = firstFree(h.tokenIDs), firstFree(slices.Collect(maps.Keys(h.slots)))
	if e.slot == maxIDs {
		return nil, errors.New("all key slots are in use\nRemove an unused one with cryptsetup luksKillSlot, but keep the recovery passphrase's")
	}
	if e.id == maxIDs {
		return nil, errors.New("all tokens are in use\nRemove one with cryptsetup token remove")
	}
	taken := map[int]bool{0: true}
	for _, slot := range h.slots {
		taken[slot.KDF.Iterations] = true
	}
	for _, other := range h.enrollments {
		taken[other.Iterations] = true
		e.Generation = max(e.Generation, other.Generation+1)
	}
	for taken[e.Iterations] {
		e.Iterations = minIterations + rand.IntN(maxIterations-minIterations+1)
	}
	return e, nil
}

func firstFree(used []int) int {
	id := 0
	for slices.Contains(used, id) {
		id++
	}
	return id
}
