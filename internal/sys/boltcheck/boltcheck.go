// Package boltcheck checks the structure of a bbolt file before bbolt opens it.
//
// Trust: the file may contain anything. The check detects accidents, not an attacker who can write it.
package boltcheck

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
)

// bbolt trusts its file. If the file is damaged, bbolt panics in its own goroutines, faults in its
// memory mapping or recurses endlessly, and a caller can recover from only some of these. The
// file's structure is therefore checked first, with plain reads. The layout is version 2 of bbolt's
// format (go.etcd.io/bbolt/internal/common), in the machine's byte order.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	headerSize  = 16 // of a page, of an element in a page, and of a bucket
	metaSize    = 64
	minPageSize = 1 << 10
	maxPageSize = 1 << 24

	branchPage   = 0x01
	leafPage     = 0x02
	freelistPage = 0x10
	bucketEntry  = 0x01

	noFreelist = math.MaxUint64
)

var native = binary.NativeEndian

// ErrDamaged is wrapped by errors about the content of the file, as opposed to those of the system.
var ErrDamaged = errors.New("the file is damaged")

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// A Visitor is called for each entry of a file, with the names of the enclosing buckets. The value
// of a bucket is nil.
type Visitor func(path []string, key, value []byte) error

// boltMeta holds the fields of a meta page.
type boltMeta struct{ pageSize, root, freelist, pages, txid uint64 }

// A pageWalk checks the pages of one file.
type pageWalk struct {
	boltMeta
	file  io.ReaderAt
	used  []bool // by page id
	visit Visitor
}

// Walk checks the structure of a bbolt file and returns the id of its last transaction.
func Walk(file io.ReaderAt, size int64, visit Visitor) (txid uint64, err error) {
	meta, err := newestMeta(file)
	if err != nil {
		return 0, err
	}
	if meta.pages > uint64(size)/meta.pageSize {
		return 0, damaged("it is truncated")
	}
	w := &pageWalk{boltMeta: meta, file: file, used: make([]bool, meta.pages), visit: visit}
	if err := w.subtree(meta.root, nil, nil, nil); err != nil {
		return 0, err
	}
	return meta.txid, w.checkFreelist()
}

// newestMeta returns the meta page that bbolt will use: the newer of the valid ones.
func newestMeta(file io.ReaderAt) (boltMeta, error) {
	newest, err := readMeta(file, 0)
	for at := uint64(minPageSize); at <= maxPageSize && err == nil; at *= 2 {
		var second boltMeta
		second, err = readMeta(file, at)
		if second.pageSize == at {
			if newest.pageSize == 0 || second.txid > newest.txid {
				newest = second
			}
			break
		}
	}
	if err == nil && newest.pageSize == 0 {
		err = damaged("it has no valid meta page")
	}
	return newest, err
}

// readMeta returns the zero value where there is no valid meta page.
func readMeta(file io.ReaderAt, at uint64) (boltMeta, error) {
	b := make([]byte, metaSize)
	_, err := file.ReadAt(b, int64(at)+headerSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return boltMeta{}, err
	}
	return parseMeta(b), nil
}

func parseMeta(b []byte) boltMeta {
	sum := fnv.New64a()
	sum.Write(b[:56])
	m := boltMeta{
		pageSize: uint64(native.Uint32(b[8:])), root: native.Uint64(b[16:]), freelist: native.Uint64(b[32:]),
		pages: native.Uint64(b[40:]), txid: native.Uint64(b[48:]),
	}
	valid := native.Uint32(b) == boltMagic && native.Uint32(b[4:]) == boltVersion && native.Uint64(b[56:]) == sum.Sum64()
	if !valid || m.pageSize < minPageSize || m.pageSize > maxPageSize {
		return boltMeta{}
	}
	return m
}

// CheckLastCommit returns ErrDamaged if the meta page of the last transaction may be damaged. bbolt would
// silently continue from the transaction before it.
func CheckLastCommit(file io.ReaderAt) error {
	meta, err := newestMeta(file)
	if err != nil {
		return err
	}
	other := make([]byte, metaSize)
	if _, err := file.ReadAt(other, int64((meta.txid+1)%2*meta.pageSize)+headerSize); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	claimed := native.Uint64(other[48:])
	isValidAs := func(txid uint64) bool {
		native.PutUint64(other[48:], txid)
		return parseMeta(other).pageSize != 0
	}
	if isValidAs(meta.txid-1) || claimed == meta.txid-1 && !isValidAs(meta.txid+1) {
		return nil
	}
	return damaged("the meta page of its last transaction is invalid")
}

// claim marks a page as used, which no other part of the file may do as well.
func (w *pageWalk) claim(id uint64) error {
	if id < 2 || id >= w.pages || w.used[id] {
		return damaged("page %d is out of range or used twice", id)
	}
	w.used[id] = true
	return nil
}

// read returns a page with its overflow pages.
func (w *pageWalk) read(id uint64) ([]byte, error) {
	if err := w.claim(id); err != nil {
		return nil, err
	}
	page := make([]byte, w.pageSize)
	if _, err := w.file.ReadAt(page, int64(id*w.pageSize)); err != nil {
		return nil, err
	}
	if native.Uint64(page) != id {
		return nil, damaged("page %d has the wrong ID", id)
	}
	overflow := uint64(native.Uint32(page[12:]))
	for i := range overflow {
		if err := w.claim(id + 1 + i); err != nil {
			return nil, err
		}
	}
	page = append(page, make([]byte, overflow*w.pageSize)...)
	_, err := w.file.ReadAt(page[w.pageSize:], int64((id+1)*w.pageSize))
	return page, err
}

// subtree checks a page and those below it. Their keys begin with first and stay below limit; nil is no bound.
func (w *pageWalk) subtree(id uint64, path []string, first, limit []byte) error {
	page, err := w.read(id)
	if err != nil {
		return err
	}
	return w.node(page, path, first, limit)
}

func (w *pageWalk) node(page []byte, path []string, first, limit []byte) error {
	list, err := elements(page)
	if err != nil {
		return err
	}
	if first != nil && (len(list) == 0 || !bytes.Equal(list[0].key, first)) {
		return damaged("a page does not begin with the key that its parent has")
	}
	for i, e := range list {
		next := limit
		if i+1 < len(list) {
			next = list[i+1].key
		}
		switch {
		case next != nil && bytes.Compare(e.key, next) >= 0:
			err = damaged("keys are out of order")
		case e.value == nil:
			err = w.subtree(e.child, path, e.key, next)
		case e.bucket:
			err = w.bucket(path, e.key, e.value)
		default:
			err = w.visit(path, e.key, e.value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// bucket checks a bucket, whose root is a page of its own or follows its header.
func (w *pageWalk) bucket(path []string, name, header []byte) error {
	if err := w.visit(path, name, nil); err != nil {
		return err
	}
	path = append(path[:len(path):len(path)], string(name))
	if len(header) == headerSize && native.Uint64(header) != 0 {
		return w.subtree(native.Uint64(header), path, nil, nil)
	}
	if len(header) < 2*headerSize || native.Uint64(header) != 0 {
		return damaged("a bucket has no root")
	}
	inline := header[headerSize:]
	if native.Uint64(inline) != 0 || native.Uint16(inline[8:]) != leafPage {
		return damaged("an inline bucket is not a leaf")
	}
	return w.node(inline, path, nil, nil)
}

// An element is an entry of a leaf, or with a nil value a reference to a child page.
type element struct {
	key, value []byte
	bucket     bool
	child      uint64
}

// elements parses a branch or a leaf. Keys and values follow the elements without space between them.
func elements(page []byte) ([]element, error) {
	kind, count := native.Uint16(page[8:]), uint64(native.Uint16(page[10:]))
	next := headerSize * (1 + count)
	if kind != leafPage && (kind != branchPage || count == 0) || next > uint64(len(page)) {
		return nil, damaged("a page is neither branch nor leaf")
	}
	if count == 0 && len(bytes.TrimLeft(page[headerSize:], "\x00")) > 0 {
		return nil, damaged("an empty page has content")
	}
	list := make([]element, count)
	for i := range list {
		at := uint64(headerSize * (1 + i))
		field := func(n uint64) uint64 { return uint64(native.Uint32(page[at+4*n:])) }
		start, keySize, valueSize := at+field(0), field(1), uint64(0)
		if kind == leafPage {
			start, keySize, valueSize = at+field(1), field(2), field(3)
		}
		if start != next || keySize == 0 || start+keySize+valueSize > uint64(len(page)) {
			return nil, damaged("an element is misplaced")
		}
		next += keySize + valueSize
		list[i].key = page[start : start+keySize]
		if kind == leafPage {
			list[i].value, list[i].bucket = page[start+keySize:next], field(0)&bucketEntry != 0
		} else {
			list[i].child = native.Uint64(page[at+8:])
		}
	}
	if inline := native.Uint64(page) == 0; inline && next != uint64(len(page)) {
		return nil, damaged("an inline bucket has the wrong size")
	}
	return list, nil
}

// checkFreelist checks that no page in use would be overwritten.
func (w *pageWalk) checkFreelist() error {
	if w.freelist == noFreelist {
		return nil
	}
	page, err := w.read(w.freelist)
	if err != nil {
		return err
	}
	count, ids := uint64(native.Uint16(page[10:])), page[headerSize:]
	if count == math.MaxUint16 { // the first element is the count
		count, ids = native.Uint64(ids), ids[8:]
	}
	if native.Uint16(page[8:]) != freelistPage || count > uint64(len(ids)/8) {
		return damaged("the list of free pages is invalid")
	}
	for i := range count {
		if err := w.claim(native.Uint64(ids[8*i:])); err != nil {
			return err
		}
	}
	return nil
}
