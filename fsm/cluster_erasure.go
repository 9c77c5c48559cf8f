package fsm

// Erasure records when a command last destroyed secrets. It is the only record of table erasures.
// Older log entries and snapshots still contain these secrets, so each node removes them from its
// disk. ModIndex is the command's log index. The command itself contains none of the secrets.
type Erasure struct {
	Versioned
	// Time is the machine's time of the command, in milliseconds since 1970.
	Time int64 `cbor:"1,keyasint"`
}

const erasureID = "last"

func (*Erasure) appendID(dst []byte) []byte { return append(dst, erasureID...) }

// erase notes that the command destroys the secrets of keys or access keys. Every apply
// function that drops or replaces sealed secrets calls it.
func (t *txn) erase(ids ...string) {
	if len(ids) == 0 {
		return
	}
	if len(t.erased) == 0 {
		t.put(tableErasures, &Erasure{Time: t.now})
	}
	t.erased = append(t.erased, ids...)
}

// eraseValues notes that the command destroys values of parameters or secrets. Unlike erase, it
// evicts nothing from memory, because no node caches their plaintext.
func (t *txn) eraseValues() { t.put(tableErasures, &Erasure{Time: t.now}) }

// Erasure returns when secrets were last destroyed, nil if none ever were.
func (v *View) Erasure() *Erasure {
	e, _ := v.get(tableErasures, erasureID).(*Erasure)
	return e
}
