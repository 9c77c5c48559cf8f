package fsm

import (
	"bytes"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	// maxKMIPObjects limits the KMIP objects of an account, in all Regions together.
	maxKMIPObjects = 500_000

	kmipIDSize = 36 // a UUID
	// kmipAttributeBytes is counted for each attribute besides its name and value.
	kmipAttributeBytes = 32
)

// KMIPGroup is a set of KMIP objects. A client can see one.
type KMIPGroup struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"`
}

// ObjectARN returns the ARN of the group's object with an ID.
func (g KMIPGroup) ObjectARN(id string) string {
	return "arn:" + awstypes.Partition + ":kmip:" + g.Region + ":" + g.Account + ":object/" + g.Name + "/" + id
}

// KMIPObject is a managed object of KMIP. Its numbers are values of KMIP's enumerations, which the
// state machine does not interpret, except that a rollback recognizes a compromise.
// Only its KMIPMetadata and Key can change.
type KMIPObject struct {
	Versioned
	Group KMIPGroup `cbor:"1,keyasint"`
	ID    string    `cbor:"2,keyasint"`
	// Created, in milliseconds since 1970, and the log index Seq order the objects. Apply sets them.
	Created int64  `cbor:"3,keyasint,omitempty"`
	Seq     uint64 `cbor:"4,keyasint,omitempty"`

	Type      uint32 `cbor:"5,keyasint"`
	Algorithm uint32 `cbor:"6,keyasint,omitempty"`
	Length    int32  `cbor:"7,keyasint,omitempty"` // bits
	Format    uint32 `cbor:"8,keyasint,omitempty"`
	// Digest is the SHA-256 hash of a key. Other objects have none.
	Digest []byte `cbor:"9,keyasint,omitempty"`
	// Generated is set unless a client supplied the value.
	Generated bool `cbor:"10,keyasint,omitempty"`

	// Ciphertext is the value, encrypted under the data key Key. Both are empty after destruction.
	Key        WrappedKey `cbor:"11,keyasint,omitzero"`
	Ciphertext []byte     `cbor:"12,keyasint,omitempty"`

	Metadata KMIPMetadata `cbor:"13,keyasint"`
}

// KMIPMetadata is the part of an object that can change.
type KMIPMetadata struct {
	// State is the state at the last change. Dates among the attributes may have advanced it since.
	State   uint32 `cbor:"1,keyasint"`
	Changed int64  `cbor:"2,keyasint"` // milliseconds since 1970
	// Served is set once a client has received the value.
	Served     bool            `cbor:"3,keyasint,omitempty"`
	Attributes []KMIPAttribute `cbor:"4,keyasint,omitempty"`
}

// KMIPAttribute is one instance of an attribute.
type KMIPAttribute struct {
	Name  string `cbor:"1,keyasint"`
	Index int32  `cbor:"2,keyasint,omitempty"`
	Value []byte `cbor:"3,keyasint"` // TTLV
	// Lookup, if set, is a name by which the object can be found. Unless it is Shared, it cannot be
	// added while another object of the group has it.
	Lookup string `cbor:"4,keyasint,omitempty"`
	Shared bool   `cbor:"5,keyasint,omitempty"`
}

func (a KMIPAttribute) same(b KMIPAttribute) bool {
	return a.Name == b.Name && a.Index == b.Index && bytes.Equal(a.Value, b.Value)
}

func (o *KMIPObject) appendID(dst []byte) []byte {
	return appendJoined(dst, o.Group.Account, o.Group.Region, o.Group.Name, o.ID)
}

// ARN returns the object's ARN.
func (o *KMIPObject) ARN() string { return o.Group.ObjectARN(o.ID) }

// Destroyed reports whether only the object's attributes are left.
func (o *KMIPObject) Destroyed() bool { return len(o.Ciphertext) == 0 }

// hasName reports whether the object, which may be nil, can be found by a name.
func (o *KMIPObject) hasName(name string) bool {
	return o != nil && slices.ContainsFunc(o.Metadata.Attributes, func(a KMIPAttribute) bool { return a.Lookup == name })
}

func (o *KMIPObject) storedBytes() (account string, n int) {
	n = 2*(len(o.Group.Name)+len(o.ID)) + len(o.Digest) + len(o.Key.KeyARN) + len(o.Key.Blob) + len(o.Ciphertext)
	for _, a := range o.Metadata.Attributes {
		n += kmipAttributeBytes + len(a.Name) + len(a.Value) + 2*len(a.Lookup)
	}
	return o.Group.Account, n
}

func checkKMIPObjectID(g KMIPGroup, id string) error {
	if !awstypes.ValidAccount(g.Account) || !awstypes.ValidRegion(g.Region) || !ValidKMIPName(g.Name) ||
		len(id) != kmipIDSize || !ValidKMIPName(id) {
		return errors.New("not a KMIP object's account, Region, group and ID")
	}
	return nil
}

// kmipObject returns an object that is not destroyed, or nil.
func (r *root) kmipObject(g KMIPGroup, id string) *KMIPObject {
	o, _ := r.get(tableKMIPObjects, g.Account, g.Region, g.Name, id).(*KMIPObject)
	return o
}

// KMIPObject returns an object, which may be destroyed.
func (v *View) KMIPObject(g KMIPGroup, id string) (*KMIPObject, bool) {
	o, ok := v.get(tableKMIPObjects, g.Account, g.Region, g.Name, id).(*KMIPObject)
	if !ok {
		var destroyed *destroyedKMIPObject
		destroyed, ok = v.get(tableKMIPDestroyed, g.Account, g.Region, g.Name, id).(*destroyedKMIPObject)
		o = (*KMIPObject)(destroyed)
	}
	if !ok || o.Group != g { // a slash in an argument must not lead to another group
		return nil, false
	}
	return o, true
}
