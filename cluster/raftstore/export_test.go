package raftstore

import (
	"context"

	"github.com/hashicorp/raft"
)

// BoltOptions are how raft.db is opened.
var BoltOptions = boltOptions

// These give tests the journal's format.
var (
	EncodeHeader = encodeHeader
	EncodeFrame  = encodeFrame
	ParseJournal = parseJournal
	Checksum     = checksum
)

const (
	JournalSize = journalSize
	PageSize    = pageSize
)

type JournalFile = journalFile

// WrapJournal replaces the file of a journal that has been started.
func (s *DB) WrapJournal(wrap func(JournalFile) JournalFile) { s.journal.setFile(wrap(s.journal.file)) }

// AwaitDigest waits for the write to raft.db that follows a change of its log.
func (s *DB) AwaitDigest() { s.bolt.behind.Wait() }

// StartRewrite, CatchUp and Abandon are the parts of Rewrite during which writes continue.
func (s *DB) StartRewrite() (*rewriter, error)        { return s.startRewrite() }
func (w *rewriter) CatchUp(ctx context.Context) error { return w.catchUp(ctx) }
func (w *rewriter) Abandon()                          { w.abandon() }

// Log returns the new file's log.
func (w *rewriter) Log() raft.LogStore { return w.to }
