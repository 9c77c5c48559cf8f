package delivery

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A position records how much of the log a target has confirmed. It is the only state that survives
// a restart.
type position struct {
	Seq  uint64 `json:"seq"`  // of the last line that the target has; 0: none
	Hash string `json:"hash"` // of that line, SHA-256 in hexadecimal
	// Until is the line up to which the target was about to settle, or 0. After a crash the same
	// lines are settled together again, so that the target can recognize them.
	Until uint64 `json:"until,omitempty"`
	// State is the target's own state, from Target.Settle.
	State json.RawMessage `json:"state,omitempty"`
	// Sum is the checksum of the other fields. Stored data may lack it.
	Sum string `json:"sum,omitempty"`
}

// mark returns the position as a mark for audit.ResumeReader.
func (p *position) mark() store.Mark {
	m := store.Mark{Seq: p.Seq}
	_, _ = hex.Decode(m.Hash[:], []byte(p.Hash)) // readPosition has validated it
	return m
}

// checksum returns what Sum must be.
func (p position) checksum() (string, error) {
	p.Sum = ""
	text, err := json.Marshal(p)
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16]), err
}

// readPosition reads a target's position in the log that is in dir. A missing file is not an error.
func readPosition(path, dir string) (p position, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err == nil && !info.Mode().IsRegular() {
		return p, errors.New("it is not a regular file")
	}
	text, err := bounded.ReadFile(path, bounded.DefaultLimit)
	if err != nil {
		return p, err
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return p, err
	}
	if hash, err := hex.DecodeString(p.Hash); err != nil || len(hash) != sha256.Size && (p.Seq > 0 || len(hash) > 0) {
		return p, errors.New("it has no hash of the record")
	}
	if p.Sum == "" {
		return p, p.compareWithLog(dir)
	}
	if sum, err := p.checksum(); err != nil || sum != p.Sum {
		return p, errors.New("its checksum is wrong")
	}
	return p, nil
}

// compareWithLog validates a position that has no checksum. A Reader would mistake a wrong Seq for
// a truncated log, and might not go back far enough.
func (p *position) compareWithLog(dir string) error {
	oldest, _, err := store.Extent(dir)
	if err != nil || p.Seq == 0 || p.Seq < oldest { // the whole log is sent anyway
		return err
	}
	r := store.NewReader(dir, p.Seq-1)
	defer r.Close()
	if _, _, err := r.Next(); err != nil || r.Mark() != p.mark() {
		return fmt.Errorf("the audit log has no record %d with that hash", p.Seq)
	}
	return nil
}

// write saves the position durably.
func (p position) write(path string) (err error) {
	if p.Sum, err = p.checksum(); err != nil {
		return err
	}
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, append(text, '\n'))
}

// errDamagedState is returned by a Target's Resume for a state that its Settle cannot have returned.
var errDamagedState = errors.New("the target's state is damaged")

// loadPosition reads the Sender's position, and discards it if it is invalid.
func (s *Sender) loadPosition() {
	p, err := readPosition(s.cfg.File, s.cfg.Dir)
	if err != nil {
		s.discardPosition(err)
		return
	}
	head, _ := s.cfg.Log.Head()
	if _, background := s.cfg.Target.(backgroundSettler); background || p.Until > head {
		p.Until = 0
	}
	s.position = p
	s.rewind(p.Seq)
	s.setTaken(min(p.Seq, head)) // after a power failure, new lines get the numbers of lost ones
}

// discardPosition starts over at the beginning of the log, because duplicates are harmless and gaps
// are not. The file is renamed, because it might be a directory, which could not be overwritten.
func (s *Sender) discardPosition(reason error) {
	aside := s.cfg.File + ".damaged"
	_ = os.Remove(aside) // if it cannot be replaced, Rename reports that
	s.cfg.Logger.Error("audit: the position of a target is damaged, so the whole log is sent again",
		"target", s.cfg.Name, "file", s.cfg.File, "err", errors.Join(reason, durable.Rename(s.cfg.File, aside)))
	s.position = position{}
	s.rewind(0)
}

// rewind notes that the target has the lines up to seq, and no later ones.
func (s *Sender) rewind(seq uint64) {
	s.hold.Done(seq)
	s.settled.Store(seq)
	s.setTaken(seq)
}

// save writes the position. A failure is not fatal: after a crash the target just gets more
// duplicates.
func (s *Sender) save() {
	err := s.position.write(s.cfg.File)
	if err != nil && !s.unsaved {
		s.cfg.Logger.Warn("audit: the position of a target cannot be saved", "target", s.cfg.Name, "err", err)
	}
	s.unsaved = err != nil
}
