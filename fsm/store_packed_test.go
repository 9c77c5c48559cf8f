package fsm_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// eachField yields copies of a record that differ from it in one field each.
func eachField[R any](rec R) func(yield func(name string, changed R) bool) {
	return func(yield func(string, R) bool) {
		for i := range reflect.TypeFor[R]().NumField() {
			changed := rec
			switch f := reflect.ValueOf(&changed).Elem().Field(i); f.Kind() {
			case reflect.String:
				f.SetString("another")
			case reflect.Bool:
				f.SetBool(!f.Bool())
			case reflect.Int64:
				f.SetInt(f.Int() + 7)
			case reflect.Uint8, reflect.Uint16, reflect.Uint32:
				f.SetUint(f.Uint() + 7)
			case reflect.Slice:
				f.SetBytes([]byte{7})
			case reflect.Pointer:
				f.Set(reflect.New(f.Type().Elem()))
			case reflect.Array:
				f.Index(7).SetUint(7)
			case reflect.Struct: // the index, which the machine sets
				continue
			}
			if !yield(reflect.TypeFor[R]().Field(i).Name, changed) {
				return
			}
		}
	}
}

// TestPackedKeys checks that every field of a key survives packing.
func TestPackedKeys(t *testing.T) {
	t.Parallel()
	single := createKey(1).Key
	related := single
	related.ID, related.MultiRegion = "mrk-"+strings.Repeat("0a", 16), true
	odd := single
	odd.ID = strings.ToUpper(single.ID)
	for _, k := range []fsm.Key{single, related, odd} {
		for name, want := range eachField(k) {
			d := started(t, nil)
			d.OverwriteKey(want)
			got, ok := d.View().Key(want.Region, want.ID)
			if want.ModIndex = d.Index(); !ok || *got != want {
				t.Errorf("%s changed: got %+v, want %+v", name, got, want)
			}
			if _, err := d.ReadUsually(); err != nil {
				t.Errorf("%s changed: %v", name, err)
			}
		}
	}
}

// TestPackedMaterials is TestPackedKeys for materials.
func TestPackedMaterials(t *testing.T) {
	t.Parallel()
	first := *createKey(1).Material
	rotated := first
	rotated.Seq, rotated.Rotated, rotated.RotationType = 1, 2, awstypes.RotationAutomatic
	for _, m := range []fsm.Material{first, rotated} {
		for name, want := range eachField(m) {
			if name == "ID" {
				want.ID = strings.Repeat("F", 64)
			}
			d := started(t, nil)
			d.OverwriteMaterial(want)
			got, ok := d.View().Material(want.Owner(), want.ID)
			if want.ModIndex = d.Index(); !ok || !reflect.DeepEqual(*got, want) {
				t.Errorf("%s changed: got %+v, want %+v", name, got, want)
			}
			if _, err := d.ReadUsually(); err != nil {
				t.Errorf("%s changed: %v", name, err)
			}
		}
	}
}

// TestUsualRecords: keys as commands make them, and their materials, take little memory. They are
// read from a snapshot without the general decoder, as are aliases.
func TestUsualRecords(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createKey(1))
	d.ok(createAlias("a", 1))
	d.ok(rotateEvery(1, 90))
	d.ok(onDemand(1))
	d.ok(rotate(1, 1, awstypes.RotationOnDemand, d.time))
	if n := d.PackedRecords(); n != 3 {
		t.Errorf("%d of 3 records are packed", n)
	}
	if n, err := d.ReadUsually(); n != 4 || err != nil {
		t.Errorf("%d of 4 records are read without the general decoder, %v", n, err)
	}
}

// FuzzParseUsual checks that the general decoder returns the same record for any input that the
// fast path accepts.
func FuzzParseUsual(f *testing.F) {
	c := createKey(1)
	c.Key.ModIndex, c.Material.ModIndex = 5, 5
	f.Add(fsm.Encode(&c.Key), uint8(0))
	f.Add(fsm.Encode(c.Material), uint8(1))
	f.Add(fsm.Encode(&fsm.Alias{Account: account, Region: region, Name: "alias/a", KeyID: keyID(1), Created: 1, Updated: 1 << 40}), uint8(2))
	f.Fuzz(func(t *testing.T, text []byte, kind uint8) {
		if usual, general := fsm.ParseBothWays(text, kind%3); usual != nil && !reflect.DeepEqual(usual, general) {
			t.Errorf("got %+v, want %+v", usual, general)
		}
	})
}

// TestUsualRecordsAreWrittenAlike: zeros and dates before 1970 get the general encoder's bytes.
func TestUsualRecordsAreWrittenAlike(t *testing.T) {
	t.Parallel()
	for _, at := range []int64{-1, 0, 23, 24, 1 << 8, 1 << 16, 1 << 32} {
		c := createKey(1)
		c.Key.Created, c.Key.NextRotation, c.Key.Origin, c.Key.Description, c.Material.Created = at, at, "", "Schlüssel", at
		d := started(t, nil)
		d.OverwriteKey(c.Key)
		d.OverwriteMaterial(*c.Material)
		if _, err := d.ReadUsually(); err != nil {
			t.Errorf("%d: %v", at, err)
		}
	}
	if n := reflect.TypeFor[fsm.Alias]().NumField(); n != 7 {
		t.Errorf("an alias has %d fields, and packedcodec.go writes 7", n)
	}
}
