package fsm_test

import (
	"fmt"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// recoveryArgs generates the commands of cluster version 10, except those of restoreArgs.
func (g *generator) recoveryArgs(m *fsm.Machine) fsm.Args {
	key := 1 + g.rng.IntN(12)
	switch g.rng.IntN(11) {
	case 10:
		return g.retirementArgs(m.View(), key)
	case 9:
		name := fmt.Sprint(key % 2)
		return []fsm.Args{blockOf(name), unblockOf(name), signOnWith(name), fsm.SetSignOn{}}[g.rng.IntN(4)]
	case 8:
		return g.reliefArgs()
	case 0, 1:
		return g.clockArgs()
	case 2:
		return g.moveArgs(m.View(), key)
	case 3:
		return g.keptValueArgs()
	case 4:
		material := rotate(key, g.rng.IntN(1000), awstypes.RotationOnDemand, g.time).Material
		return fsm.RotateManagedKeys{Account: account, Keys: []fsm.RotatedKey{{Region: region, Material: material}}}
	case 5, 6:
		id := keyID(1 + key%3)
		return []fsm.Args{
			fsm.AgreeToResetKeyPolicy{Account: account, Region: region, KeyID: id, Until: g.time + 100*day},
			fsm.ResetKeyPolicy{Account: account, Region: region, KeyID: id, Policy: textOf(g.rng.IntN(4))},
		}[g.rng.IntN(2)]
	}
	return []fsm.Args{
		fsm.VersionBump{Version: fsm.VersionValueRestores},
		fsm.RevokeSessions{Offset: g.rng.Uint64() | 1},
		fsm.RecordCoverage{Backup: fsm.BackupMark{Made: g.time, Index: m.Index()}, Keep: day, RegularBy: "node-a"},
		fsm.AgreeToRestoreKey{Account: account, Agreement: fsm.Agreement{Key: parameterID("a").ARN(), Until: g.time + day}},
		fsm.RecordCoverage{Backup: fsm.BackupMark{Made: g.time, Index: m.Index()}, Keep: day, File: fsm.BackupFile{Name: "a"}, RetainPrevious: true},
		fsm.DiscountBackup{Name: "a"},
	}[g.rng.IntN(6)]
}

func (g *generator) clockArgs() fsm.Args {
	jump := g.rng.Int64N(2 * day)
	switch g.rng.IntN(4) {
	case 0:
		g.time += jump
		return fsm.FollowJump{From: g.time - jump}
	case 1:
		g.time -= jump
		return fsm.RepairTime{To: g.time, GuardDeletions: jump%2 == 0}
	case 2:
		return fsm.NoteBehind{}
	}
	return fsm.AcceptTime{}
}

func (g *generator) moveArgs(v *fsm.View, key int) fsm.Args {
	c := fsm.MoveValues{Account: account, Region: region}
	keys := []fsm.WrappedKey{{KeyARN: keyARN(key), Blob: fmt.Append(nil, g.time)}}
	if s, ok := v.Secret(account, region, fmt.Sprint("secret", g.rng.IntN(3))); ok {
		c.SecretVersions = []fsm.MovedDataKey{{Name: s.Name, ID: s.Holder(fsm.StageCurrent), Keys: keys}}
		c.Secrets = []fsm.KeySetting{{Name: s.Name, Key: keyARN(key)}}
	}
	for p := range v.Parameters(account, region, "", "") {
		if version, _ := v.ParameterVersion(p, p.Latest); version.KeyARN != "" {
			c.Parameters = append(c.Parameters, fsm.MovedParameter{Path: p.Path, Number: p.Latest, Value: keys[0].Blob, KeyARN: keyARN(key)})
		}
	}
	if o, ok := v.KMIPObject(kmipGroup, keyID(g.rng.IntN(4))); ok {
		c.KMIPObjects = []fsm.MovedDataKey{{Name: kmipGroup.Name, ID: o.ID, Keys: keys}}
	}
	return c
}

// keptValueArgs restores a value that existed at this or an earlier call.
func (g *generator) keptValueArgs() fsm.Args {
	g.kept = append(g.kept, fsm.KeptValue{KMIPObject: new(kmipObject(g.rng.IntN(4), "0"))})
	if s, ok := g.old.Secret(account, region, "secret0"); ok {
		g.kept = append(g.kept, g.old.KeptSecret(s)...)
	}
	if p, ok := g.old.Parameter(parameterID("a")); ok {
		g.kept = append(g.kept, g.old.KeptParameter(p)...)
	}
	return fsm.RestoreValue{Kept: g.kept[g.rng.IntN(len(g.kept))]}
}
