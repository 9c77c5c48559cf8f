package main

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/backup/compare"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/service/adminapi/valuerestore"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/wire/admin"
)

// A revocation is an access key that only the lost history deletes, and a parameter that the cluster deletes after
// the contact. Both are older than the images.
type revocation struct{ user, accessKey, parameter string }

func (c *clients) newRevocation() revocation {
	v := revocation{user: newUUID(), parameter: "deleted-" + newUUID()}
	v.accessKey = c.newUser(v.user).ID
	c.require("ssm", "PutParameter", object{"Name": v.parameter, "Type": "SecureString", "Value": witnessText})
	return v
}

func (c *clients) revoke(v revocation) {
	c.require("iam", "DeleteAccessKey", object{"UserName": v.user, "AccessKeyId": v.accessKey})
}

// isLost reports whether only the source has the revocation.
func (v revocation) isLost(live, source *fsm.Snapshot) bool {
	_, here := live.View().AccessKey(v.accessKey)
	_, there := source.View().AccessKey(v.accessKey)
	_, hasParameter := source.View().Parameter(fsm.ParameterID{Account: account, Region: region, Path: v.parameter})
	return here && !there && hasParameter
}

// restoreMissing does what "kmsd restore --missing" does, for the strays and for the backups with lost witnesses.
func (r *reversion) restoreMissing() {
	r.require("ssm", "DeleteParameter", object{"Name": r.revoked.parameter})
	sources := map[string]openedBackup{}
	for _, m := range r.strays {
		before := takeImage(m.dataDir())
		if s, ok := m.readDisk(); ok {
			sources[m.dataDir()] = s
		}
		if !takeImage(m.dataDir()).equals(before) {
			r.fail("history: reading the directory of %v has changed it", m)
		}
	}
	for path, state := range r.backupsOnDisk() {
		if len(lacking(runningStates(r.members), within(state, r.owed))) > 0 {
			sources[path] = r.openFile(path)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		r.operator.did("restore of what is missing", "from %s", name)
		r.operator.retry("restoring what is missing", func(c *adminclient.Client) error { return r.restoreFrom(c, name, sources[name]) })
	}
}

// restoreFrom leaves out the undecided items, as --yes does. A witness may be one only if the state's time is ahead.
func (r *reversion) restoreFrom(c *adminclient.Client, name string, source openedBackup) error {
	var export bytes.Buffer
	if err := c.Export(background, &export); err != nil {
		return err
	}
	live := r.operator.open(export.Bytes())
	items := compare.States(live.state.Snapshot(), source.state.Snapshot())
	lists := func(part string, verdicts ...compare.Verdict) bool {
		return slices.ContainsFunc(items, func(i compare.Item) bool {
			return strings.Contains(i.Name, part) && slices.Contains(verdicts, i.Verdict)
		})
	}
	if r.revoked.isLost(live.state.Snapshot(), source.state.Snapshot()) && !lists(r.revoked.accessKey, compare.Revocation, compare.Undecided) {
		r.fail("history: the comparison with %s omits the deletion of the access key %s: %+v", name, r.revoked.accessKey, items)
	}
	if lists(r.revoked.parameter, compare.Missing) {
		r.fail("history: the comparison with %s calls the deleted parameter %s missing", name, r.revoked.parameter)
	}
	for _, item := range items {
		isWitness := slices.ContainsFunc(r.all, func(x *witness) bool { return strings.HasSuffix(item.Name, x.name) })
		if item.Verdict != compare.Missing && !(isWitness && item.Verdict == compare.Undecided && r.timeIsAhead) {
			continue
		}
		if err := transfer(c, item, source, live.keyring); err != nil {
			return err
		}
	}
	return nil
}

// transfer restores an item if it is a key or a parameter.
func transfer(c *adminclient.Client, item compare.Item, source openedBackup, to *crypto.Keyring) error {
	switch record := item.Record.(type) {
	case *fsm.Key:
		kept, _ := source.state.View().BackupKey(record.Region, record.ID)
		for i, m := range kept.Materials {
			name := m.KeyID + "/" + m.ID
			kept.Materials[i].Sealed = must(to.Seal(kmsapi.MaterialPurpose, name, must(source.keyring.Open(kmsapi.MaterialPurpose, name, m.Sealed))))
		}
		_, err := c.Do(background, admin.RestoreKey, must(adminapi.SealKey(to, kept)))
		return err
	case *fsm.Parameter:
		for _, step := range source.state.View().KeptParameter(record) {
			if _, err := c.Do(background, admin.RestoreValue, must(valuerestore.Seal(to, &step))); err != nil {
				return err
			}
		}
	}
	return nil
}
