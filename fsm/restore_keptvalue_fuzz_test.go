package fsm_test

import (
	"bytes"
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

func FuzzKeptValue(f *testing.F) {
	d := started(f, nil)
	d.writeVersions(1, 2)
	secret, parameter := d.keptValues()
	for _, seed := range []fsm.KeptValue{secret[0], parameter[0], {KMIPObject: new(kmipObject(1, "name"))}} {
		f.Add(seed.Encode())
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		value, err := fsm.DecodeKeptValue(text)
		if err != nil {
			return
		}
		again, err := fsm.DecodeKeptValue(value.Encode())
		if err != nil || !bytes.Equal(again.Encode(), value.Encode()) {
			t.Errorf("%x changes when it is encoded again: %v", text, err)
		}
	})
}
