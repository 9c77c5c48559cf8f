package main

import (
	"testing"
	"testing/fstest"
)

func TestOnlyTheOwnLogAndIndexAreNoCostOfCopies(t *testing.T) {
	t.Parallel()
	file := func(size int) *fstest.MapFile { return &fstest.MapFile{Data: make([]byte, size)} }
	node := fstest.MapFS{
		"audit-1.jsonl":         file(1),
		"audit-2.jsonl.gz":      file(2),
		"index/self/1.idx":      file(4),
		"index/other/1.idx":     file(8),
		"nodes/other/audit-1.x": file(16),
		"unknown":               file(32),
	}
	var sizes auditSizes
	for range 3 {
		sizes.addNode(node)
	}
	if want := (auditSizes{nodes: 3, own: 3 * 7, longestLog: 3, others: 3 * 56, index: 3 * 8}); sizes != want {
		t.Errorf("got %+v, want %+v", sizes, want)
	}
	if got := sizes.onEachOtherNode(); got != 84 {
		t.Errorf("each other node has %v bytes, want 84", got)
	}
}
