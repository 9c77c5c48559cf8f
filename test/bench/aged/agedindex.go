package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"
)

// The layout of an index file, as in package search. If that changes, the node rebuilds the index from
// the sparse records, and the rows fail because it reports them as missing.
const (
	segmentMagic, tableMagic    = "kmsdtrl3", "kmsdcal1"
	segmentBlocks, segmentLines = 64, 1 << 16
	segmentPages, pageContent   = 1024, 504
	tableHead                   = 16 + 4*256
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func withSum(b []byte, number uint64) []byte {
	return binary.LittleEndian.AppendUint64(b, uint64(crc32.Checksum(b, castagnoli))<<32|number)
}

// writeIndex writes an index in which the log's old lines match no search and have no callers. The files
// are sparse, except for those of the last 25 hours.
func (l *agedLog) writeIndex(dir string) error {
	var pages []byte
	for i := range uint64(segmentPages) {
		pages = append(pages, withSum(make([]byte, pageContent), i)...)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for number := range l.old / segmentLines {
		if err := l.writeSegment(dir, number, pages); err != nil {
			return err
		}
	}
	return nil
}

func (l *agedLog) writeSegment(dir string, number uint64, pages []byte) error {
	from, to := l.timeOf(number*segmentLines+1), l.timeOf((number+1)*segmentLines)
	content := binary.LittleEndian.AppendUint64([]byte(segmentMagic), number)
	for range segmentBlocks {
		content = binary.LittleEndian.AppendUint64(content, uint64(from.Unix()))
		content = binary.LittleEndian.AppendUint64(content, uint64(to.Unix()))
	}
	content = withSum(content, number)
	tableOffset := int64(len(content) + len(pages))
	if l.to.Sub(to) < 25*time.Hour {
		content = append(content, pages...)
	}
	f, err := os.Create(filepath.Join(dir, fmt.Sprintf("%d_%d_%d.idx", number, from.Unix(), to.Unix())))
	if err != nil {
		return err
	}
	_, headErr := f.Write(content)
	_, tableErr := f.WriteAt(withSum(append([]byte(tableMagic), make([]byte, tableHead)...), number), tableOffset)
	return errors.Join(headErr, tableErr, f.Close())
}
