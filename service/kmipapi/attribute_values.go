package kmipapi

import (
	"slices"
	"time"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/fsm"
)

// leaseTime tells clients that they need not renew a lease, for which there is no operation here.
const leaseTime = 10 * 365 * 24 * time.Hour

// A derivation computes an attribute that is not stored. It returns nil if the object has none.
type derivation struct {
	name  kmip.AttributeName
	value func(*object) any
}

// derivations apply unless the object has a stored attribute of the same name.
var derivations = []derivation{
	{kmip.AttributeNameUniqueIdentifier, func(o *object) any { return o.ID }},
	{kmip.AttributeNameObjectType, func(o *object) any { return kmip.ObjectType(o.Type) }},
	{kmip.AttributeNameCryptographicAlgorithm, func(o *object) any { return when(o.Algorithm != 0, kmip.CryptographicAlgorithm(o.Algorithm)) }},
	{kmip.AttributeNameCryptographicLength, func(o *object) any { return when(o.Length != 0, o.Length) }},
	{kmip.AttributeNameState, func(o *object) any { return when(o.hasLifecycle(), o.state()) }},
	{kmip.AttributeNameInitialDate, func(o *object) any { return time.UnixMilli(o.Created) }},
	{kmip.AttributeNameLastChangeDate, func(o *object) any { return time.UnixMilli(o.Metadata.Changed) }},
	{kmip.AttributeNameOriginalCreationDate, func(o *object) any { return when(o.Generated, time.UnixMilli(o.Created)) }},
	{kmip.AttributeNameLeaseTime, func(o *object) any { return when(o.hasLifecycle(), leaseTime) }},
	{kmip.AttributeNameFresh, func(o *object) any { return !o.Metadata.Served }},
	{kmip.AttributeNameSensitive, func(*object) any { return false }},
	{kmip.AttributeNameAlwaysSensitive, func(*object) any { return false }},
	{kmip.AttributeNameExtractable, func(*object) any { return true }},
	{kmip.AttributeNameNeverExtractable, func(*object) any { return false }},
	{kmip.AttributeNameRandomNumberGenerator, func(o *object) any {
		return when(o.Generated, kmip.RNGParameters{RNGAlgorithm: kmip.RNGAlgorithmUnspecified})
	}},
	{kmip.AttributeNameDigest, func(o *object) any {
		return when(o.Digest != nil, kmip.Digest{
			HashingAlgorithm: kmip.HashingAlgorithmSHA_256, DigestValue: o.Digest, KeyFormatType: kmip.KeyFormatType(o.Format),
		})
	}},
}

func when[T any](present bool, value T) any {
	if !present {
		return nil
	}
	return value
}

// attributes returns all of the object's attributes that a version has.
func (o *object) attributes(v version) (all []kmip.Attribute) {
	for _, d := range derivations {
		if value := d.value(o); value != nil && o.stored(d.name) == nil {
			all = append(all, kmip.Attribute{AttributeName: d.name, AttributeValue: value})
		}
	}
	for _, a := range o.Metadata.Attributes {
		all = append(all, decodeAttribute(a))
	}
	return slices.DeleteFunc(all, func(a kmip.Attribute) bool { return rules[a.AttributeName].since > v })
}

func storedAttribute(a fsm.KMIPAttribute) item {
	return structure(kmip.TagAttribute, encode(kmip.TagAttributeName, a.Name), a.Value)
}

// decodeAttribute omits the index 0, as §2.1.1 allows.
func decodeAttribute(stored fsm.KMIPAttribute) (a kmip.Attribute) {
	if !decode(storedAttribute(stored), &a) {
		panic("kmsd: a stored KMIP attribute cannot be decoded")
	}
	if stored.Index != 0 {
		a.AttributeIndex = &stored.Index
	}
	return a
}

// stored returns the value of the first stored instance of an attribute, or nil.
func (o *object) stored(name kmip.AttributeName) item {
	for i := range o.Metadata.Attributes {
		if a := &o.Metadata.Attributes[i]; a.Name == string(name) {
			return a.Value
		}
	}
	return nil
}

// flag returns the value of a stored Boolean attribute, or its default.
func (o *object) flag(name kmip.AttributeName, byDefault bool) bool {
	if value := o.stored(name); value != nil {
		return value.number() != 0
	}
	return byDefault
}

// position returns where an instance is among the stored attributes, or -1.
func (o *object) position(name kmip.AttributeName, index int32) int {
	return slices.IndexFunc(o.Metadata.Attributes, func(a fsm.KMIPAttribute) bool { return a.Name == string(name) && a.Index == index })
}

// nextIndex returns the index of a new instance. Existing instances keep theirs (§2.1.1).
func (o *object) nextIndex(name kmip.AttributeName) (next int32) {
	for o.position(name, next) >= 0 {
		next++
	}
	return next
}

// put adds or replaces an instance, and returns it.
func (o *object) put(name kmip.AttributeName, index int32, value any) fsm.KMIPAttribute {
	a := fsm.KMIPAttribute{Name: string(name), Index: index, Value: encode(kmip.TagAttributeValue, value)}
	if n, ok := value.(kmip.Name); ok {
		a.Lookup, a.Shared = n.NameValue, isPlaceholderName(n.NameValue)
	}
	list := slices.Clone(o.Metadata.Attributes) // the record shares the original
	if i := o.position(name, index); i >= 0 {
		list[i] = a
	} else {
		list = append(list, a)
	}
	o.Metadata.Attributes = list
	return a
}

// remove deletes an instance, if it exists.
func (o *object) remove(name kmip.AttributeName, index int32) {
	if i := o.position(name, index); i >= 0 {
		o.Metadata.Attributes = slices.Delete(slices.Clone(o.Metadata.Attributes), i, i+1)
	}
}

// set is like put, for a value from a client.
func (o *object) set(name kmip.AttributeName, index int32, value any) (fsm.KMIPAttribute, error) {
	value, err := normalize(value)
	if err != nil {
		return fsm.KMIPAttribute{}, err
	}
	a := o.put(name, index, value)
	if !o.flag(kmip.AttributeNameSensitive, false) {
		o.remove(kmip.AttributeNameAlwaysSensitive, 0)
	}
	if o.flag(kmip.AttributeNameExtractable, true) {
		o.remove(kmip.AttributeNameNeverExtractable, 0)
	}
	return a, o.checkSize()
}

// firstValue returns the value of an attribute's first instance in a list, or the zero value.
func firstValue[T any](attributes []kmip.Attribute, name kmip.AttributeName) (value T) {
	if i := slices.IndexFunc(attributes, named(name)); i >= 0 {
		value, _ = attributes[i].AttributeValue.(T)
	}
	return value
}

func named(name kmip.AttributeName) func(kmip.Attribute) bool {
	return func(a kmip.Attribute) bool { return a.AttributeName == name }
}
