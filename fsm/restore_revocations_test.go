package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// What a rollback that keeps revocations does with a table.
const (
	staysEnded   = "stays ended"       // endingCases must have a case
	followsOwner = "follows its owner" // its records come and go with those of another table
	rollsBack    = "rolls back"        // the preview lists what may give access back
	notRestored  = "not restored"      // no rollback brings back a record
)

var revocationDecisions = map[string]string{
	"accounts": staysEnded, "accessKeys": staysEnded, "identities": staysEnded, "openIDProviders": staysEnded,
	"samlProviders": staysEnded, "signOn": staysEnded, "subjectBlocks": staysEnded,
	"keys": staysEnded, "materials": staysEnded, "retirements": staysEnded, "grants": staysEnded,
	"keyStores": staysEnded, "customStores": staysEnded,
	"secrets": staysEnded, "parameters": staysEnded, "kmipClients": staysEnded, "kmipObjects": staysEnded,

	"policies": followsOwner, "usage": followsOwner, "credentialUses": followsOwner, "secretVersions": followsOwner,
	"secretAccess": followsOwner, "parameterVersions": followsOwner, "kmipDestroyed": followsOwner,

	"config": rollsBack, "tags": rollsBack, "aliases": rollsBack, "managedPolicies": rollsBack,
	"instanceProfiles": rollsBack, "parameterSettings": rollsBack,

	"meta": notRestored, "nodes": notRestored, "keyring": notRestored, "once": notRestored, "pendingAudit": notRestored,
	"removed": notRestored, "joinTokens": notRestored, "ca": notRestored, "gossipKeys": notRestored, "erasures": notRestored,
	"staged": notRestored, "restoreNotices": notRestored, "consoleLinks": notRestored, "kmipAuthority": notRestored, "marks": notRestored,
}

type steps = []fsm.Args

// An endingCase ends something after the backup, and changes nothing else.
type endingCase struct {
	table, how    string
	before, after steps
}

func endingCases() map[string]endingCase {
	user, group, role := identity(fsm.KindUser, 1), identity(fsm.KindGroup, 1), identity(fsm.KindRole, 1)
	member := user
	member.Groups = []string{group.ID}
	withKey := steps{create(user), accessKey("AKIAUSER", user.ID)}
	oidc, saml := openIDProvider(1), samlProvider("idp")
	fewerClients, newerKey := oidc, saml
	fewerClients.ClientIDs, newerKey.Keys = oidc.ClientIDs[:1], []fsm.SAMLKey{{Issuer: "urn:idp", Public: []byte("new")}}
	imported := steps{createImported(1), importMaterial(1, 1, true, 0, "")}
	secret := putVersion(newSecret("db"), "v1", start)
	doomed := secret.Secret
	doomed.ModIndex = 3 // the first command after those of atNewestVersion
	doomed.Deleted, doomed.DeletionDate = start, start+8*day
	client := kmipClient("db", 1)
	client.Authority = kmipCA(1)
	withClient := steps{create(kmipRole), client, kmipCertificates("db", 1, 2)}
	deactivate, deactivateLater := renameKMIPObject(1), renameKMIPObject(1)
	deactivate.Metadata.State = 3
	deactivateLater.Metadata.Attributes = []fsm.KMIPAttribute{{Name: "Deactivation Date", Value: []byte("date")}}
	connected := steps{fsm.CreateCustomStore{Store: customStore(1, awstypes.Connected)}}
	disconnect := fsm.SetCustomStore{Store: customStore(1, awstypes.Disconnected)}
	return map[string]endingCase{
		"closed account":       {"accounts", "closed", nil, steps{fsm.CloseAccount{ID: "444455556666"}}},
		"disabled issuer":      {"accounts", "destroyed", steps{setIssuer("a")}, steps{setIssuer()}},
		"deleted access key":   {"accessKeys", "deleted", withKey, steps{fsm.DeleteAccessKey{Account: account, ID: "AKIAUSER"}}},
		"inactive access key":  {"accessKeys", "deactivated", withKey, steps{fsm.SetAccessKeyStatus{Account: account, ID: "AKIAUSER", Status: fsm.StatusInactive}}},
		"user":                 {"identities", "deleted", steps{create(user)}, steps{fsm.DeleteIdentity{ID: user.ID}}},
		"group with a member":  {"identities", "deleted", steps{create(group), create(member)}, steps{set(user), fsm.DeleteIdentity{ID: group.ID}}},
		"OIDC provider":        {"openIDProviders", "deleted", steps{fsm.CreateOpenIDProvider{Provider: oidc}}, steps{fsm.DeleteOpenIDProvider{Account: account, URL: oidc.URL}}},
		"OIDC client":          {"openIDProviders", "credential removed", steps{fsm.CreateOpenIDProvider{Provider: oidc}}, steps{fsm.SetOpenIDProvider{Provider: fewerClients}}},
		"SAML provider":        {"samlProviders", "deleted", steps{fsm.CreateSAMLProvider{Provider: saml}}, steps{fsm.DeleteSAMLProvider{Account: account, Name: "idp"}}},
		"SAML key":             {"samlProviders", "credential removed", steps{fsm.CreateSAMLProvider{Provider: saml}}, steps{fsm.SetSAMLProvider{Provider: newerKey}}},
		"sign-on":              {"signOn", "deleted", steps{signOnWith("a")}, steps{fsm.SetSignOn{}}},
		"block":                {"subjectBlocks", "added", nil, steps{blockOf("ana")}},
		"second block":         {"subjectBlocks", "added", steps{blockOf("ana"), unblockOf("ana")}, steps{blockOf("ana")}},
		"disabled key":         {"keys", "disabled", steps{createKey(1)}, steps{setState(1, false)}},
		"pending key":          {"keys", "pending deletion", steps{createKey(1)}, steps{scheduleDeletion(1, start+8*day)}},
		"imported material":    {"materials", "deleted", imported, steps{deleteMaterial(1, 1)}},
		"pending material":     {"materials", "deleted", append(imported[:2:2], importMaterial(1, 2, true, 0, "")), steps{deleteMaterial(1, 2)}},
		"retirement":           {"retirements", "added", steps{createKey(1), lostRotation(1, 1)}, steps{retire(1, generation(1, 1))}},
		"grant":                {"grants", "deleted", steps{createKey(1), createGrant(grant(1, 1))}, steps{deleteGrant(1, 1)}},
		"key store":            {"keyStores", "deleted", steps{createStore("aws", "AKIASTORE")}, steps{fsm.DeleteKeyStore{Account: account, Name: "aws"}}},
		"disconnected store":   {"customStores", "disconnected", connected, steps{disconnect}},
		"deleted custom store": {"customStores", "deleted", connected, steps{disconnect, fsm.DeleteCustomStore{Account: account, Region: region, ID: "cks-1"}}},
		"scheduled secret":     {"secrets", "pending deletion", steps{secret}, steps{fsm.SetSecret{Secret: doomed}}},
		"deleted secret":       {"secrets", "deleted", steps{secret}, steps{fsm.DestroySecret{Secret: doomed.Ref()}}},
		"parameter":            {"parameters", "deleted", steps{putParameter("db", 1), shareParameter("db", "{}")}, steps{fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("db")}}}},
		"KMIP client":          {"kmipClients", "deleted", withClient, steps{fsm.DeleteKMIPClient{Account: account, Name: "db"}}},
		"KMIP key pair":        {"kmipClients", "credential removed", withClient, steps{kmipCertificates("db", 2)}},
		"destroyed object":     {"kmipObjects", "destroyed", steps{createKMIPObject(1)}, steps{destroyKMIPObject(1)}},
		"deactivated object":   {"kmipObjects", "deactivated", steps{createKMIPObject(1)}, steps{deactivate}},
		"deactivation date":    {"kmipObjects", "deactivated", steps{createKMIPObject(1)}, steps{deactivateLater}},
		"role in a profile": {"identities", "deleted",
			steps{create(role), fsm.CreateInstanceProfile{Profile: instanceProfile(1)}, fsm.SetInstanceProfile{Profile: withRole(instanceProfile(1), 1)}},
			steps{fsm.SetInstanceProfile{Profile: instanceProfile(1)}, fsm.DeleteIdentity{ID: role.ID}}},
	}
}

func TestEveryTableHasARevocationDecision(t *testing.T) {
	t.Parallel()
	hasCase := map[string]bool{}
	for _, c := range endingCases() {
		hasCase[c.table] = true
	}
	tables := fsm.New().TableSizes()
	for table := range tables {
		switch decision := revocationDecisions[table]; {
		case decision == "":
			t.Errorf("revocationDecisions does not say what a rollback that keeps revocations does with the table %s", table)
		case (decision == staysEnded) != hasCase[table]:
			t.Errorf("the table %s %s, and has a case in endingCases: %t", table, decision, hasCase[table])
		}
	}
	wantEqual(t, "decisions", len(revocationDecisions), len(tables))
}

// atNewestVersion returns a machine that has applied some commands.
func atNewestVersion(t *testing.T, commands ...fsm.Args) *driver {
	d := started(t, nil)
	d.ok(fsm.VersionBump{Version: fsm.NewestVersion})
	d.all(commands...)
	return d
}

func (d *driver) all(commands ...fsm.Args) {
	d.t.Helper()
	for _, args := range commands {
		d.ok(args)
	}
}

// choose stages a backup, and returns the command that restores it with a choice. The preview is for "undo" if there is none.
func (d *driver) choose(backup *fsm.Snapshot, keepNewer bool, choice fsm.RevocationChoice) (fsm.RestoreState, *fsm.RestorePreview) {
	d.t.Helper()
	previewed := choice
	if choice == "" {
		previewed = fsm.UndoRevocations
	}
	preview, err := d.Snapshot().PreviewRestore(backup, keepNewer, previewed)
	if err != nil {
		d.t.Fatal(err)
	}
	id := [16]byte{1, byte(d.Index()), byte(d.Index() >> 8)}
	return fsm.RestoreState{
		Restore: id, Options: &fsm.RestoreOptions{Seen: d.Index(), Changes: preview.Digest, KeepNewer: keepNewer},
		Parts: d.stage(backup, id), DropTokens: true, KeepCompromises: true,
		Revocations: &fsm.Revocations{Choice: choice, BackupIndex: backup.Index()},
	}, preview
}

// rollBackAnd restores a backup, and checks that the result is the preview's, and is consistent.
func (d *driver) rollBackAnd(choice fsm.RevocationChoice, backup *fsm.Snapshot, keepNewer bool) *fsm.RestorePreview {
	d.t.Helper()
	command, preview := d.choose(backup, keepNewer, choice)
	outcome := preview.Outcome()
	d.ok(command)
	for _, difference := range differences(d.Snapshot(), outcome) {
		if !strings.HasPrefix(difference, "key ") { // new waiting periods begin a little later
			d.t.Errorf("the preview differs in %s", difference)
		}
	}
	reloaded := restore(d.t, persist(d.t, d.Machine))
	if d.DumpIndexes() != reloaded.DumpIndexes() || d.View().StoredBytes() != reloaded.View().StoredBytes() {
		d.t.Fatal("the indexes or the stored bytes differ from those of a snapshot")
	}
	return preview
}

func differences(a, b *fsm.Snapshot) (names []string) {
	all, _, _ := a.Differences(b)
	for _, d := range all {
		names = append(names, d.Kind+" "+d.Name)
	}
	return names
}

func (d *driver) refusedWith(args fsm.Args, want *awstypes.Error) {
	d.t.Helper()
	d.refused(args, want.Code, want.Message)
}

func TestRollbackNeedsAChoiceAndFollowsIt(t *testing.T) {
	t.Parallel()
	for name, c := range endingCases() {
		for _, keepNewer := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", keepNewer), func(t *testing.T) {
				t.Parallel()
				d := atNewestVersion(t, c.before...)
				backup := d.Snapshot()
				d.all(c.after...)
				ended, sizes := d.Snapshot(), d.TableSizes()
				undecided, _ := d.choose(backup, keepNewer, "")
				d.refusedWith(undecided, fsm.ErrNoRevocationChoice)

				preview := d.rollBackAnd(fsm.KeepRevocations, backup, keepNewer)
				wantEqual(t, "differences after keeping", differences(d.Snapshot(), ended), nil)
				wantEqual(t, "changes", lines(preview.Changes), nil)
				for table, size := range d.TableSizes() {
					if revocationDecisions[table] != notRestored {
						wantEqual(t, table, size, sizes[table])
					}
				}
				if !slices.ContainsFunc(preview.Endings, func(e fsm.Ending) bool { return e.How == c.how && e.Fate == fsm.FateEnded }) {
					t.Errorf("the preview lists %+v", preview.Endings)
				}
				tellsOfIt := func(n *fsm.RestoreNotice) bool { return slices.Contains(n.Changes, preview.Endings[0].Change) }
				wantEqual(t, "a notice of the ending", slices.ContainsFunc(d.View().RestoreNotices(10), tellsOfIt), true)

				d.rollBackAnd(fsm.UndoRevocations, backup, keepNewer)
				wantEqual(t, "differences after undoing", differences(d.Snapshot(), backup), nil)
			})
		}
	}
}

func TestPoliciesAndMembershipsRollBackWithoutAChoice(t *testing.T) {
	t.Parallel()
	user, group := identity(fsm.KindUser, 1), identity(fsm.KindGroup, 1)
	member := user
	member.Groups, member.Attached = []string{group.ID}, []string{policyARN(1)}
	for _, choice := range []fsm.RevocationChoice{"", fsm.KeepRevocations} {
		d := atNewestVersion(t, createKey(1), createAlias("a", 1), createKey(2), setState(2, false),
			createPolicy(managed(1, 1)), create(group), create(member), blockOf("ana"))
		backup := d.Snapshot()
		d.all(set(user), fsm.DeleteManagedPolicy{ARN: policyARN(1)}, putPolicy(1, "{}"), tagKey(1, "a", "b"), setState(2, true),
			fsm.DeleteAlias{Account: account, Region: region, Name: "alias/a"}, unblockOf("ana"), createKey(3), setState(3, false))
		d.rollBackAnd(choice, backup, false)
		wantEqual(t, "differences", differences(d.Snapshot(), backup), nil)
	}
}

func TestRevocationAfterThePreview(t *testing.T) {
	t.Parallel()
	for choice, refusal := range map[fsm.RevocationChoice]*awstypes.Error{
		"": fsm.ErrNoRevocationChoice, fsm.UndoRevocations: fsm.ErrStaleChanges, fsm.KeepRevocations: nil,
	} {
		d := atNewestVersion(t, createKey(1))
		backup := d.Snapshot()
		d.ok(putPolicy(1, "{}")) // the key is in the list of changes either way
		command, _ := d.choose(backup, false, choice)
		d.ok(setState(1, false))
		if refusal != nil {
			d.refusedWith(command, refusal)
		} else {
			d.ok(command)
		}
		wantEqual(t, "state", d.key(1).State, awstypes.Disabled)
	}
}

// The list of changes names the resource either way, but the operator has not seen its second change.
func TestSecondChangeOfPermissionsAfterThePreview(t *testing.T) {
	t.Parallel()
	user := identity(fsm.KindUser, 1)
	withPolicy := func(n int) fsm.Args {
		next := user
		next.Inline = []fsm.InlinePolicy{{Name: "p", Hash: hashOf(n)}}
		return set(next)
	}
	for name, c := range map[string]struct {
		first, second fsm.Args
		stale         bool
	}{
		"key policy":       {putPolicy(1, "{}"), putPolicy(1, "{ }"), true},
		"key tags":         {tagKey(1, "a", "b"), tagKey(1, "a", "c"), true},
		"user's policy":    {withPolicy(1), withPolicy(2), true},
		"parameter's tags": {fsm.SetParameterTags{ParameterID: parameterID("db"), Tags: []fsm.Tag{{Key: "a"}}}, fsm.SetParameterTags{ParameterID: parameterID("db"), Tags: []fsm.Tag{{Key: "b"}}}, true},
		"rotation":         {putPolicy(1, "{}"), lostRotation(1, 1), false},
	} {
		t.Run(name, func(t *testing.T) {
			d := atNewestVersion(t, createKey(1), create(user), putParameter("db", 1))
			backup := d.Snapshot()
			d.ok(c.first)
			command, _ := d.choose(backup, true, "")
			d.ok(c.second)
			if c.stale {
				d.refusedWith(command, fsm.ErrStaleChanges)
			} else {
				d.ok(command)
			}
		})
	}
}

func TestClientWithoutAChoiceRollsBackIfNothingWasEnded(t *testing.T) {
	t.Parallel()
	d := atNewestVersion(t, createKey(1))
	backup := d.Snapshot()
	d.ok(putPolicy(1, "{}"))
	command, _ := d.preview(backup, false) // with the digest of the bare list
	command.Revocations = new(fsm.Revocations)
	d.ok(command)
}

func TestRevocationsAreKeptOnlyForThePast(t *testing.T) {
	t.Parallel()
	d := atNewestVersion(t)
	states := map[string]*fsm.Snapshot{}
	save := func(name string) {
		d.ok(createKey(len(states) + 1))
		states[name] = d.Snapshot()
	}
	wantPast := func(want ...string) {
		t.Helper()
		for name, state := range states {
			wantEqual(t, name, d.Snapshot().Continues(state), slices.Contains(want, name))
			if !slices.Contains(want, name) {
				command, _ := d.choose(state, false, fsm.KeepRevocations)
				d.refusedWith(command, fsm.ErrNotThePast)
			}
		}
	}
	save("first")
	save("second")
	save("undo file")
	d.rollBackAnd(fsm.KeepRevocations, states["second"], false)
	save("later")
	wantPast("first", "second", "later")
	d.rollBackAnd(fsm.KeepRevocations, states["first"], false)
	wantPast("first")
	d.rollBackAnd(fsm.UndoRevocations, states["undo file"], false)
	wantPast("first", "second", "undo file")
	d.rollBackAnd(fsm.UndoRevocations, states["later"], false)
	wantPast("first", "second", "later")
	save("second undo file")
	d.rollBackAnd(fsm.KeepRevocations, states["first"], false)
	d.rollBackAnd(fsm.UndoRevocations, states["second undo file"], false)
	wantPast("first", "second", "later", "second undo file")

	for range 40 { // the oldest rollbacks are forgotten
		d.rollBackAnd(fsm.KeepRevocations, d.Snapshot(), false)
	}
	save("last")
	wantPast("last")
	d.rollBackAnd(fsm.UndoRevocations, states["second"], false)
	wantPast("second")

	fork, _ := d.choose(d.Snapshot(), false, fsm.KeepRevocations)
	fork.Revocations.BackupIndex = 0
	d.refusedWith(fork, fsm.ErrNotThePast)
}
