//go:build upgrade

package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

const holdVariable = "KMSD_CLUSTER_HOLD_VERSION=true"

// heldUpgradeFrom runs a predecessor's cluster on this tree with a held version, rolls it back with the
// files that this tree wrote, upgrades it again and releases the hold.
func heldUpgradeFrom(t *testing.T, p predecessor) {
	t.Parallel()
	f, previous := startOneWith(t, p.founder), p.program
	f.program = previous
	f.members[0].env = append(f.members[0].env, holdVariable)
	f.members[0].replace(previous)
	for range 4 { // records that do not count as usage
		f.token()
	}
	f.members[0].stopWithOldRecords() // before other nodes have copies
	f.members[0].launch()
	f.members[0].awaitReady()
	f.joinTwo()
	f.awaitVoters(3)
	elsewhere := newRegion() // the traffic needs its own Region
	clients := func() []*kms.Client {
		return f.everyKMS(f.members, func(o *kms.Options) { o.Region = elsewhere })
	}
	keys := useKeys(t, clients()...)
	values := f.newValueLedger(p)
	shared := f.newSharedKey(p)
	backups := filepath.Join(f.dir, "backups")
	must(t, "making a directory", 0, os.Mkdir(backups, 0o700))
	for _, m := range f.members {
		m.env = append(m.env, holdVariable, "KMSD_BACKUP_DIR="+backups)
	}

	shared.changeLeaders()
	f.withoutFailedWrites(func() { f.replaceAll(fastBinary) })
	f.wantHeld(p)
	shared.wantRefusalWhileHeld()
	values.extend(f.members[0])
	keys = append(keys, useKeys(t, clients()...)...)
	f.workWhileHeld(backups)
	before := f.records()
	backup, _ := f.backup(f.members[1], "held.backup")
	automatic := f.linkBackups(backups)
	f.wantHeld(p)

	f.members[1].crash() // the previous program gets the files of a running node too
	f.members[1].program = previous
	f.members[1].launch()
	f.members[1].awaitReady()
	f.wantNoDamage()
	f.withoutFailedWrites(func() { f.replaceAll(previous) })
	values.check()
	checkKeys(t, "after the rollback", keys, clients()...)
	f.wantRecords(before)
	f.wantNoDamage()
	f.previousUsesBackups(p, automatic, backup)
	f.rotateRoot()
	before = f.records()

	f.withoutFailedWrites(func() { f.replaceAll(fastBinary) })
	f.wantHeld(p)
	f.wantRecords(before)
	f.wantNoDamage()
	f.withoutFailedWrites(func() { f.releaseHold(p) })
	values.check()
	f.storesValues()
	checkKeys(t, "after the release", keys, clients()[0])
	shared.wantVersion14()
}

// replaceAll restarts one member at a time with a program, and checks that no write is lost.
func (f *deployment) replaceAll(program string) {
	f.t.Helper()
	f.region = newRegion()
	tr := f.startTraffic()
	for _, m := range f.members {
		m.replace(program)
		tr.awaitMore(20)
	}
	tr.end()
	for _, m := range f.members {
		tr.checkMember(m)
	}
	f.checkDigests()
}

// A holdStatus is what a node's status says about the cluster version.
type holdStatus struct {
	ClusterVersion       uint32
	HoldsClusterVersion  bool
	ClusterVersionHeldBy []string
}

// wantHeld waits until every member knows all holders, and checks what status prints.
func (f *deployment) wantHeld(p predecessor) {
	f.t.Helper()
	if !p.hasOlderVersion() {
		return
	}
	holders := slices.DeleteFunc(f.alive(), func(m *member) bool { return !slices.Contains(m.env, holdVariable) })
	for _, m := range f.alive() {
		poll(f.t, pollInterval, m.name+" to name the holders", func() bool {
			var s holdStatus
			m.mustAsk("/v1/status", &s)
			must(f.t, "holding the version", 0, s.check(p.version))
			if s.HoldsClusterVersion {
				s.ClusterVersionHeldBy = append(s.ClusterVersionHeldBy, m.name)
			}
			return len(s.ClusterVersionHeldBy) == len(holders)
		})
		shown := m.readyStatus().stdout
		wantText(f.t, shown, "Waiting features", "late attempts of a write")
		if !p.retiresMaterial() {
			wantText(f.t, shown, "retiring key material")
		}
	}
	wantText(f.t, holders[0].readyStatus().stdout, "KMSD_CLUSTER_HOLD_VERSION")
}

func (s *holdStatus) check(want uint32) error {
	if s.ClusterVersion != want {
		return fmt.Errorf("the cluster has version %d, want %d", s.ClusterVersion, want)
	}
	return nil
}

// releaseHold restarts one member at a time without the hold. Only the last one releases it.
func (f *deployment) releaseHold(p predecessor) {
	f.t.Helper()
	for _, m := range f.members {
		f.wantHeld(p)
		m.env = slices.DeleteFunc(m.env, func(v string) bool { return v == holdVariable })
		m.replace(m.program)
	}
	for _, m := range f.members {
		poll(f.t, pollInterval, "the new cluster version", m.versions)
		if shown := m.readyStatus().stdout; strings.Contains(shown, "held by") || strings.Contains(shown, "Waiting") {
			f.t.Errorf("after the release, %s shows:\n%s", m.name, shown)
		}
	}
}

// linkBackups returns hard links to the backups in dir, which stay when the cluster replaces those.
func (f *deployment) linkBackups(dir string) (links []string) {
	f.t.Helper()
	poll(f.t, pollInterval, "a backup to link", func() bool {
		found, _ := filepath.Glob(filepath.Join(dir, "*.backup")) // the pattern is valid
		for _, path := range found {
			link := filepath.Join(f.dir, filepath.Base(path))
			if err := os.Link(path, link); !os.IsNotExist(err) {
				must(f.t, "linking a backup", 0, err)
				links = append(links, link)
			}
		}
		return len(links) > 0
	})
	return links
}

// previousUsesBackups checks that the previous release can verify the backups that this tree made, and
// can run a cluster that this tree has restored from one, extended and recovered under the hold.
func (f *deployment) previousUsesBackups(p predecessor, automatic []string, backup string) {
	t := f.t
	t.Helper()
	for _, path := range append(automatic, backup) {
		f.ok(runProgram(t, f.program, nil, "backup", "verify", path, "--recovery-identity", f.identity()))
	}

	t.Run("restored", func(t *testing.T) {
		rebuilt := newDeployment(t)
		first := rebuilt.newHeldMember()
		rebuilt.readInit(first.run("init", "--json", "--from-backup", backup, "--recovery-identity", f.identity()))
		rebuilt.root = f.root // the credentials
		first.launch()
		first.awaitReady()
		second := rebuilt.newHeldMember()
		rebuilt.ok(second.run("join", "--token", rebuilt.token(), first.cluster))
		second.launch()
		second.awaitReady()
		rebuilt.wantHeld(p)
		for _, m := range rebuilt.members {
			m.replace(f.program)
		}
		create(t, rebuilt.kms(second))

		second.crash()
		first.crash()
		first.program = fastBinary
		rebuilt.readInit(first.run("recover", "--yes", "--json"))
		first.program = f.program
		first.launch()
		first.awaitReady()
		create(t, rebuilt.kms(first))
	})
}

func (f *deployment) newHeldMember() *member {
	m := f.newMember()
	m.program, m.env = fastBinary, append(m.env, holdVariable)
	return m
}
