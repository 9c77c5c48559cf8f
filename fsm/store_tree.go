package fsm

import "github.com/tidwall/btree"

// A tree is tidwall/btree's copy-on-write map. Copy gives both trees a new identity, after which
// each copies a node before its first change; Get, Ascend and Min only read nodes and never the
// identity (checked in v1.8.2). Readers of a published tree therefore need no lock while its
// successor is being changed, as long as only one goroutine copies and changes trees.
//
// The map's type appears in no field and no method's signature. Otherwise every package that imports
// fsm would compile all of the map's methods again (golang/go#56718).
type tree struct{ hidden any }

type treeMap = btree.Map[string, record]

// A treeVisitor returns whether the walk continues.
type treeVisitor = func(key string, rec record) bool

func newTree() tree { return tree{new(treeMap)} }

func mapOf(t tree) *treeMap { return t.hidden.(*treeMap) }

func (t tree) Copy() tree                             { return tree{mapOf(t).Copy()} }
func (t tree) Len() int                               { return mapOf(t).Len() }
func (t tree) Keys() []string                         { return mapOf(t).Keys() }
func (t tree) Get(key string) (record, bool)          { return mapOf(t).Get(key) }
func (t tree) Set(key string, rec record)             { mapOf(t).Set(key, rec) }
func (t tree) Delete(key string)                      { mapOf(t).Delete(key) }
func (t tree) Min() (string, record, bool)            { return mapOf(t).Min() }
func (t tree) Max() (string, record, bool)            { return mapOf(t).Max() }
func (t tree) Scan(visit treeVisitor)                 { mapOf(t).Scan(visit) }
func (t tree) Reverse(visit treeVisitor)              { mapOf(t).Reverse(visit) }
func (t tree) Ascend(from string, visit treeVisitor)  { mapOf(t).Ascend(from, visit) }
func (t tree) Descend(from string, visit treeVisitor) { mapOf(t).Descend(from, visit) }
