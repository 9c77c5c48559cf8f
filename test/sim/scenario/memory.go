package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
)

const (
	// compareEvery is how often the members compare their states. The overlay sets it (limits.go).
	compareEvery = 10 * time.Second
	// rebuildLimit allows for two rebuilds, each with a replay and a resync.
	rebuildLimit = 6*compareEvery + healLimit
)

// An alteration is what is wrong in a node's memory.
type alteration string

const (
	// A flippedRecord no longer has its checksum, and a restart cures it.
	flippedRecord alteration = "a record"
	// A divergedState is consistent in itself and is stored, as after a command that is not deterministic.
	divergedState alteration = "a stored state"
)

// An altering is the plan for changing the memory of running nodes.
type altering struct {
	what  alteration
	nodes string // one, a minority or a majority
}

func chooseAltering() finale {
	return pick(
		altering{flippedRecord, "one"}, altering{flippedRecord, "a minority"}, altering{flippedRecord, "a minority"},
		altering{flippedRecord, "a majority"}, altering{divergedState, "one"}, altering{divergedState, "one"},
	)
}

// A damage plays that plan. It alters the sealed secret of an access key that no client uses.
type damage struct {
	*witnesses
	accessKey string
	intact    []byte
}

func (p altering) play(l *witnesses) {
	l.alterCachedMaterial(l.victim())
	d := &damage{witnesses: l, accessKey: l.newUser(newUUID()).ID}
	d.addWitnesses(1)
	d.intact = bytes.Clone(d.secretIn(d.leader.node().Cluster().State()))
	first := d.victim()
	count := map[string]int{"one": 1, "a minority": d.size / 2, "a majority": d.size/2 + 1}[p.nodes]
	altered := append([]*machine{first}, voters(d.others(first))[:count-1]...)
	d.expected.damage = true
	for _, m := range altered {
		d.alter(m, p.what)
	}
	d.addWitnesses(1)
	d.takeSnapshots()
	if p.what == flippedRecord {
		d.checkExports(altered)
	}
	if d.isMajority(altered) {
		d.checkOnlyWarned(altered)
	}
	d.awaitRebuilds(altered)
	if p.what == divergedState {
		d.checkKeptFiles(first)
	}
	d.awaitSettled()
	d.await(rebuildLimit, "a warning remains", d.checkNoDivergence)
	if p.what == flippedRecord {
		d.checkIntact(d.backupsOnDisk())
	}
	d.checkUsable()
}

func (d *damage) secretIn(state *fsm.Snapshot) []byte {
	if key, ok := state.View().AccessKey(d.accessKey); ok {
		return key.Secret
	}
	return nil
}

// field returns the address of an unexported field. It panics if the product no longer has it.
func field[T any](owner any, name string) *T {
	f := reflect.ValueOf(owner).Elem().FieldByName(name)
	if f.Type() != reflect.TypeFor[T]() {
		panic(fmt.Sprintf("the field %s of %T has the type %v", name, owner, f.Type()))
	}
	return (*T)(f.Addr().UnsafePointer())
}

func (d *damage) alter(m *machine, what alteration) {
	d.injected("altered memory: "+string(what), "%v", m)
	m.altered = what
	n, at := m.node().Cluster(), m.host%len(d.intact) // no two nodes have the same damage
	if what == flippedRecord {
		d.secretIn(n.State())[at] ^= 1
		return
	}
	var stream bytes.Buffer
	check(n.State().Persist(&stream))
	body := stream.Bytes()[:stream.Len()-sha256.Size]
	body[bytes.Index(body, d.intact)+at] ^= 1
	sum := sha256.Sum256(body)
	check((*field[*fsm.Machine](n, "machine")).Restore(bytes.NewReader(append(body, sum[:]...))))
}

// alterCachedMaterial flips a bit of a key that a node has opened. Every ciphertext that it returns must still decrypt.
func (l *witnesses) alterCachedMaterial(m *machine) {
	for l.addWitnesses(1); !l.newest().isKey; {
		l.addWitnesses(1)
	}
	key := l.newest().name
	encrypt := func() (decryption request) {
		l.await(healLimit, "a node does not encrypt", func() error {
			r := l.decryptionWith(key, m)
			if r == nil {
				return fmt.Errorf("%v with %s", m, key)
			}
			decryption = *r
			return nil
		})
		return decryption
	}
	encrypt()
	materials, _ := m.node().Cluster().State().View().Materials(key, 0, 1)
	name := crypto.MaterialKey{KeyID: key, MaterialID: materials[0].ID, ModIndex: materials[0].ModIndex}
	cached := must(crypto.Cached(*field[*crypto.MaterialCache](m.node(), "materials"), name,
		func() (*crypto.Material, error) { return nil, fs.ErrNotExist }))
	l.injected("altered memory: cached material", "%s on %v", key, m)
	field[crypto.Secret](cached.Opened(), "secret").Bytes()[7] ^= 1
	cached.Release()
	decryption := encrypt()
	for _, other := range l.members {
		if r := l.attempt(other, decryption, newUUID()); r.outcome == refused {
			l.fail("damage: %v cannot decrypt what %v has encrypted with damaged material: %v", other, m, r)
		}
	}
}

// checkExports requires that a backup through a damaged node fails or is intact.
func (d *damage) checkExports(altered []*machine) {
	for _, m := range altered {
		var data bytes.Buffer
		if d.operator.client(m).Backup(background, nil, &data) == nil {
			d.checkIntact(map[string]*fsm.Snapshot{"a backup through " + m.String(): d.operator.open(data.Bytes()).state.Snapshot()})
		}
	}
}

func (d *damage) checkIntact(states map[string]*fsm.Snapshot) {
	for _, name := range slices.Sorted(maps.Keys(states)) {
		if secret := d.secretIn(states[name]); secret != nil && !bytes.Equal(secret, d.intact) {
			d.fail("damage: the damaged record has reached %s", name)
		}
	}
}

// checkOnlyWarned requires that all members warn and none stops, because no majority agrees. The operator then restarts one.
func (d *damage) checkOnlyWarned(altered []*machine) {
	for _, m := range altered {
		m.altered = "" // it has no reason to exit
	}
	d.await(rebuildLimit, "a member does not warn of different states", func() error {
		for _, m := range d.members {
			if m.node() == nil || m.node().Cluster().Status().Divergence == "" {
				return errors.New(m.String())
			}
		}
		return nil
	})
	d.requireAll(compareEvery/2, altered[0])
	for _, m := range altered {
		m.altered = flippedRecord
	}
	d.operator.did("restart after a warning", "%v", altered[0])
	altered[0].shutDown()
}

// awaitRebuilds requires that the intact members serve until all members have the intact record.
func (d *damage) awaitRebuilds(altered []*machine) {
	intact := slices.DeleteFunc(d.others(nil), func(m *machine) bool { return slices.Contains(altered, m) })
	isDamaged := func(m *machine) bool {
		return m.checkReady() != nil || !bytes.Equal(d.secretIn(m.node().Cluster().State()), d.intact)
	}
	for began := d.now(); slices.ContainsFunc(d.members, isDamaged); time.Sleep(time.Second) {
		if d.now()-began > rebuildLimit {
			d.fail("damage: %v have not rebuilt their states after %v", altered, rebuildLimit)
		}
		d.requireService(pick(intact...), altered[0])
	}
}

// judgeRebuild is called when an altered node exits to rebuild its state.
func (m *machine) judgeRebuild() {
	w := m.world
	w.result.Actions["rebuild noticed"]++
	m.rebuilds++
	if m.hasLostState() && m.rebuilds == 1 {
		w.fail("damage: %v resyncs before it has replayed its disk", m)
	}
	for _, other := range w.others(m) {
		if other.rebuilds > 0 && other.node() == nil {
			w.fail("damage: %v and %v rebuild at the same time", m, other)
		}
	}
}

// checkKeptFiles requires that a node reports the files with its diverged state, also after a restart. The operator
// then deletes them.
func (d *damage) checkKeptFiles(m *machine) {
	m.stopAnyhow()
	m.startAfter(0)
	d.awaitService()
	kept := m.node().Cluster().Status().KeptCopies
	i := slices.IndexFunc(kept, func(k cluster.KeptCopy) bool { return !k.Contained && filepath.Base(k.Path) != "before-recovery" })
	if i < 0 {
		d.fail("damage: %v reports no copy of its diverged state: %v", m, kept)
	}
	state, err := m.readState(kept[i].Path)
	if err != nil || bytes.Equal(d.secretIn(state.state.Snapshot()), d.intact) {
		d.fail("damage: %s lacks the diverged state (error: %v)", kept[i].Path, err)
	}
	check(os.RemoveAll(kept[i].Path))
}

func (w *world) checkNoDivergence() error {
	if err := w.checkReady(); err != nil {
		return err
	}
	for _, m := range w.members {
		if warning := m.node().Cluster().Status().Divergence; warning != "" {
			return fmt.Errorf("%v: %s", m, warning)
		}
	}
	return nil
}
