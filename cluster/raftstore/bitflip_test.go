package raftstore_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/internal/sys/boltcheck"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

type store interface {
	raft.LogStore
	raft.StableStore
}

func vote(t *testing.T, db store, term uint64) {
	t.Helper()
	must(t, db.SetUint64([]byte("CurrentTerm"), term))
	must(t, db.Set([]byte("LastVoteCand"), []byte("candidate")))
}

var errDiffers = errors.New("the content has changed unnoticed")

// compare returns an error unless the store has exactly these entries and the vote.
func compare(db store, logs []*raft.Log, term uint64) error {
	first, last, err := raftstore.Bounds(db)
	stored, _ := db.GetUint64([]byte("CurrentTerm"))
	candidate, _ := db.Get([]byte("LastVoteCand"))
	if first != logs[0].Index || last != logs[len(logs)-1].Index || stored != term || string(candidate) != "candidate" {
		return errDiffers
	}
	for _, want := range logs {
		var got raft.Log
		if err := db.GetLog(want.Index, &got); err != nil {
			return err
		}
		if !sameEntry(&got, want) {
			return errDiffers
		}
	}
	return err
}

// usedBits lists the bits of a file, except those within long runs of zeros.
func usedBits(file []byte) (bits []int) {
	for bit := range 8 * len(file) {
		if near := file[max(0, bit/8-8):min(len(file), bit/8+8)]; bytes.Count(near, []byte{0}) < len(near) {
			bits = append(bits, bit)
		}
	}
	return bits
}

// After a crash, any flipped bit is either harmless or reported. The last transaction is a vote.
func TestFlippedBits(t *testing.T) {
	t.Parallel()
	dir := memnet.TempDir(t)
	db := openJournaled(t, dir)
	var logs []*raft.Log
	for i := range uint64(42) {
		logs = append(logs, entry(i+1, 1, 20))
	}
	must(t, errors.Join(db.StoreLogs(logs[:40]), db.DeleteRange(1, 2), db.StoreLog(logs[40]), db.StoreLog(logs[41])))
	vote(t, db, 7)
	bolt, err := os.ReadFile(db.Path())
	journal := readJournal(t, dir)
	must(t, errors.Join(err, db.Close()))
	for name, part := range map[string][]byte{"meta pages": bolt[:2*os.Getpagesize()], "other pages": bolt[2*os.Getpagesize():], "journal": journal} {
		for _, bit := range sweep.Sample(t, usedBits(part), 200) {
			part[bit/8] ^= 1 << (bit % 8)
			must(t, errors.Join(os.WriteFile(db.Path(), bolt, 0o600), os.WriteFile(journalPath(dir), journal, 0o600)))
			part[bit/8] ^= 1 << (bit % 8)
			flipped, err := raftstore.Open(dir)
			if err == nil {
				err = compare(flipped, logs[2:], 7)
				must(t, flipped.Close())
			}
			if err != nil && !errors.Is(err, raftstore.ErrDamaged) {
				t.Fatalf("%s, bit %d of byte %d: %v", name, bit%8, bit/8, err)
			}
		}
	}
}

// The digest that covers the vote is renewed after a change of the log.
func TestDigestFollowsTheLog(t *testing.T) {
	t.Parallel()
	for _, journal := range []bool{true, false} {
		dir := memnet.TempDir(t)
		synctest.Test(t, func(t *testing.T) {
			db := open(t, dir)
			if journal {
				must(t, db.StartJournal())
			}
			vote(t, db, 1)
			must(t, db.StoreLog(entry(1, 1, 20)))
			synctest.Wait()
			image := memnet.TempDir(t)
			if journal {
				must(t, os.WriteFile(journalPath(image), readJournal(t, dir), 0o600))
			} else {
				must(t, db.Close())
			}
			file, err := os.ReadFile(db.Path())
			file = bytes.ReplaceAll(file, []byte("candidate"), []byte("Candidate"))
			must(t, errors.Join(err, db.Close(), os.WriteFile(filepath.Join(image, "raft.db"), file, 0o600)))
			if _, err := raftstore.Open(image); !errors.Is(err, raftstore.ErrDamaged) {
				t.Errorf("journal %t: %v", journal, err)
			}
		})
	}
}

// A leader must not send a damaged entry to the others, and a rewrite must not give it a new checksum.
func TestEntryIsDamagedWhileOpen(t *testing.T) {
	t.Parallel()
	db := open(t, memnet.TempDir(t))
	must(t, db.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte("sealed")}))
	text, err := os.ReadFile(db.Path())
	file, other := os.OpenFile(db.Path(), os.O_WRONLY, 0)
	must(t, errors.Join(err, other))
	_, err = file.WriteAt([]byte("S"), int64(bytes.Index(text, []byte("sealed"))))
	must(t, errors.Join(err, file.Close()))
	_, err = db.Rewrite(t.Context(), func(string) error { return nil })
	if read := db.GetLog(1, new(raft.Log)); !errors.Is(read, raftstore.ErrDamaged) || !errors.Is(err, raftstore.ErrDamaged) {
		t.Errorf("GetLog: %v; Rewrite: %v", read, err)
	}
	must(t, db.Close())
}

// An earlierStore is the store from before 02d886ac, which has no use for what is added to Extensions.
type earlierStore struct{ *raftboltdb.BoltStore }

func openEarlier(t *testing.T, dir string) earlierStore {
	t.Helper()
	db, err := raftboltdb.New(raftstore.BoltOptions(filepath.Join(dir, "raft.db")))
	must(t, err)
	return earlierStore{db}
}

func (s earlierStore) GetLog(index uint64, log *raft.Log) error {
	err := s.BoltStore.GetLog(index, log)
	if rest, ok := bytes.CutSuffix(log.Extensions, []byte("\xc1kmsdcrc")); ok {
		log.Extensions = rest[:len(rest)-4]
	}
	return err
}

// Get omits the digest, with which the candidate matches no member.
func (s earlierStore) Get(name []byte) ([]byte, error) {
	value, err := s.BoltStore.Get(name)
	return value[:min(len(value), len("candidate"))], err
}

// The election timeouts allow for four transactions on each node.
func TestElectionTakesFourTransactions(t *testing.T) {
	t.Parallel()
	db := open(t, memnet.TempDir(t))
	last := func() uint64 {
		file, err := os.ReadFile(db.Path())
		txid, other := boltcheck.Walk(bytes.NewReader(file), int64(len(file)), func([]string, []byte, []byte) error { return nil })
		must(t, errors.Join(err, other))
		return txid
	}
	before := last()
	must(t, db.SetUint64([]byte("LastVoteTerm"), 1))
	vote(t, db, 1)
	if got := last() - before; got != 4 {
		t.Errorf("%d transactions", got)
	}
	must(t, db.Close())
}

// A build before 02d886ac copies trailers and the digest to a new file, which may reach the same transaction ID.
func TestEarlierReleaseRewritesTheFile(t *testing.T) {
	t.Parallel()
	dir, logs := memnet.TempDir(t), []*raft.Log{entry(1, 1, 20)}
	db := open(t, dir)
	must(t, errors.Join(db.StoreLogs(logs), db.Close()))
	from, copied := openEarlier(t, dir), new(raft.Log)
	digest, err := from.BoltStore.Get([]byte("Digest"))
	must(t, errors.Join(err, from.BoltStore.GetLog(1, copied), from.Close()))
	for writes := range uint64(8) {
		dir := memnet.TempDir(t)
		to := openEarlier(t, dir)
		must(t, errors.Join(to.StoreLog(copied), to.Set([]byte("Digest"), digest)))
		for term := range writes {
			must(t, to.SetUint64([]byte("CurrentTerm"), term))
		}
		must(t, to.Close())
		wantStored(t, dir, logs)
	}
}

// Builds before 02d886ac and this one can take turns with a file.
func TestEarlierReleasesShareTheFile(t *testing.T) {
	t.Parallel()
	dir := memnet.TempDir(t)
	var logs []*raft.Log
	turn := func(db store) {
		term := uint64(len(logs))
		if term > 0 {
			must(t, compare(db, logs, term))
		}
		next := *goldenLogs[term%3]
		next.Index = term + 1
		logs = append(logs, &next)
		must(t, db.StoreLogs(logs[max(term, 1)-1:]))
		vote(t, db, term+1)
	}
	for range 4 {
		earlier := openEarlier(t, dir)
		turn(earlier)
		must(t, earlier.Close())
		db := open(t, dir)
		turn(db)
		must(t, db.Close())
		wantStored(t, dir, logs)
	}
}
