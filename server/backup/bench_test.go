package backup_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// many is how many keys the benchmarks back up.
const many = 100_000

// materialPurpose is what materials are sealed for here, as in package service/kmsapi.
const materialPurpose = "kmsd/material/v1"

// A large cluster has many keys, each with a material and a tag.
type large struct {
	solo     *testkit.Solo
	identity *age.X25519Identity
}

var newLarge = sync.OnceValues(func() (*large, error) {
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	id, err := age.GenerateX25519Identity()
	return &large{identity: id}, err
})

// fill makes the keys once for all benchmarks.
func fill(b *testing.B) *large {
	b.Helper()
	l, err := newLarge()
	if err != nil {
		b.Fatal(err)
	}
	if l.solo != nil {
		return l
	}
	l.solo = testkit.Start(b)
	const policy = "{}"
	for i := range many {
		id, secret := fmt.Sprintf("1234abcd-12ab-34cd-56ef-%012x", i), crypto.NewMaterial()
		material := crypto.MaterialID(id, secret)
		sealed, err := l.solo.Keyring.Seal(materialPurpose, id+"/"+material, secret)
		if err != nil {
			b.Fatal(err)
		}
		l.solo.Apply(b, fsm.CreateKey{
			Key: fsm.Key{
				Account: testkit.Account, Region: testkit.Region, ID: id, Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt, Created: int64(i),
				Origin: awstypes.OriginKMS, Manager: awstypes.ManagerCustomer, State: awstypes.Enabled, PolicyHash: sha256.Sum256([]byte(policy)), CurrentMaterial: material,
			},
			Material: &fsm.Material{KeyID: id, ID: material, Sealed: sealed}, Policy: policy, Tags: []fsm.Tag{{Key: "team", Value: "orders"}},
		})
	}
	return l
}

func (l *large) write(b *testing.B, w io.Writer) {
	b.Helper()
	h := backup.Header{Created: time.Unix(0, 0), Recipients: []string{l.identity.Recipient().String()}}
	if err := backup.Write(w, l.solo.Machine.Snapshot(), l.solo.Keyring, h); err != nil {
		b.Fatal(err)
	}
}

// costs reports CPU time and allocated memory per operation.
func costs(b *testing.B, run func()) {
	b.Helper()
	used := func() time.Duration {
		var r syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
			b.Fatal(err)
		}
		return time.Duration(r.Utime.Nano() + r.Stime.Nano())
	}
	runtime.GC()
	b.ReportAllocs()
	before := used()
	for b.Loop() {
		run()
	}
	b.ReportMetric((used()-before).Seconds()/float64(b.N), "cpu-s/op")
}

// BenchmarkWrite writes a backup of 100,000 keys.
func BenchmarkWrite(b *testing.B) {
	l := fill(b)
	var size bytes.Buffer
	l.write(b, &size)
	costs(b, func() { l.write(b, io.Discard) })
	b.ReportMetric(float64(size.Len())/1e6, "MB")
}

// BenchmarkVerify opens the same backup and every key in it.
func BenchmarkVerify(b *testing.B) {
	l := fill(b)
	var file bytes.Buffer
	l.write(b, &file)
	costs(b, func() {
		f, err := backup.Read(bytes.NewReader(file.Bytes()))
		if err != nil {
			b.Fatal(err)
		}
		machine, keyring, err := f.Open(l.identity)
		if err != nil {
			b.Fatal(err)
		}
		for m := range machine.Snapshot().EachMaterial() {
			secret, err := keyring.Open(materialPurpose, m.KeyID+"/"+m.ID, m.Sealed)
			if err != nil || crypto.MaterialID(m.KeyID, secret) != m.ID {
				b.Fatalf("the material of %s: %v", m.KeyID, err)
			}
		}
	})
}
