package fsm_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// instanceProfile returns the i-th instance profile of the tests.
func instanceProfile(i int) fsm.InstanceProfile {
	return fsm.InstanceProfile{ID: fmt.Sprintf("AIPAEXAMPLE%010d", i), Account: account, Name: fmt.Sprint("Profile", i),
		Path: "/eng/", Created: start, Tags: []fsm.Tag{{Key: "team", Value: "x"}}}
}

// withRole is a profile that has the i-th role.
func withRole(p fsm.InstanceProfile, i int) fsm.InstanceProfile {
	p.Role = identity(fsm.KindRole, i).ID
	return p
}

func passwordPolicy() *fsm.PasswordPolicy {
	return &fsm.PasswordPolicy{MinLength: 14, Symbols: true, Numbers: true, Uppercase: true, Lowercase: true,
		UsersChange: true, MaxAge: 90, Reuse: 24, HardExpiry: new(false)}
}

var profileGoldens = []fsm.Args{
	fsm.CreateInstanceProfile{Profile: instanceProfile(1)}, fsm.SetInstanceProfile{Profile: withRole(instanceProfile(1), 1)},
	fsm.DeleteInstanceProfile{Account: account, Name: "Profile1"}, fsm.SetAccount{ID: account, Alias: "dev", Passwords: passwordPolicy()},
	fsm.RecordServiceUses{Entries: []fsm.CredentialUse{signed("AKIAUSER", "iam", region, start), signed("AKIAUSER", "kms", region, start)}},
}

// populatedProfiles adds an instance profile with a role, and an account's settings.
func populatedProfiles(t testing.TB) *driver {
	t.Helper()
	d := populatedOpenID(t)
	d.ok(fsm.CreateInstanceProfile{Profile: withRole(instanceProfile(1), 1)})
	d.ok(fsm.SetAccount{ID: account, Alias: "dev", Passwords: passwordPolicy()})
	return d
}

// populatedServices adds uses of several services by one credential.
func populatedServices(t testing.TB) *driver {
	t.Helper()
	d := populatedProfiles(t)
	d.ok(fsm.RecordServiceUses{Entries: []fsm.CredentialUse{signed("AKIAUSER", "iam", region, start+1), signed("AKIAUSER", "sts", region, start-1)}})
	return d
}

func TestInstanceProfiles(t *testing.T) {
	t.Parallel()
	const other = "444455556666"
	d := started(t, nil)
	populateIAM(d)
	one, theirs, lost := instanceProfile(1), instanceProfile(2), instanceProfile(3)
	theirs.Account, lost.Account = other, "999999999999"
	d.ok(fsm.CreateInstanceProfile{Profile: one})
	d.ok(fsm.CreateInstanceProfile{Profile: theirs})
	d.refused(fsm.CreateInstanceProfile{Profile: lost}, awstypes.CodeNoSuchEntity, "The account 999999999999 does not exist.")
	again := instanceProfile(4)
	again.Name = "pROFILE1"
	d.refused(fsm.CreateInstanceProfile{Profile: again}, awstypes.CodeEntityAlreadyExists, "Instance Profile pROFILE1 already exists.")
	const gone = "Instance Profile Profile2 cannot be found."
	d.refused(fsm.SetInstanceProfile{Profile: instanceProfile(2)}, awstypes.CodeNoSuchEntity, gone)
	d.refused(fsm.DeleteInstanceProfile{Account: account, Name: "Profile2"}, awstypes.CodeNoSuchEntity, gone)
	reborn := one
	reborn.ID = "AIPAANOTHER"
	d.refused(fsm.SetInstanceProfile{Profile: reborn}, awstypes.CodeNoSuchEntity, "Instance Profile Profile1 cannot be found.")

	role := identity(fsm.KindRole, 1).ID
	for _, id := range []string{identity(fsm.KindUser, 1).ID, "AROANOBODY"} {
		bad := one
		bad.Role = id
		d.refused(fsm.SetInstanceProfile{Profile: bad}, awstypes.CodeNoSuchEntity, "The role cannot be found.")
	}
	one = withRole(one, 1)
	index := d.ok(fsm.SetInstanceProfile{Profile: one})
	v := d.View()
	got, ok := v.InstanceProfile(account, "PROFILE1")
	one.ModIndex = index
	if diff := cmp.Diff(got, &one, cmpopts.IgnoreUnexported(fsm.Tag{})); !ok || diff != "" ||
		got.ARN() != "arn:aws:iam::111122223333:instance-profile/eng/Profile1" {
		t.Errorf("set: found %t, -got+want:\n%s", ok, diff)
	}
	if len(v.Reads()) != 1 || v.MaxIndex() != index {
		t.Errorf("index %d, want %d; reads %v", v.MaxIndex(), index, v.Reads())
	}
	if of, more := d.View().InstanceProfilesOf(role, "", 10); len(of) != 1 || more || of[0].ID != one.ID {
		t.Errorf("the role's profiles: got %v", of)
	}
	if all, more := d.View().InstanceProfiles(account, "", 10); len(all) != 1 || more {
		t.Errorf("the account's profiles: got %v", all)
	}
	const inUse = "Cannot delete entity, must remove roles from instance profile first."
	d.refused(fsm.DeleteIdentity{ID: role}, awstypes.CodeDeleteConflict, inUse)
	d.refused(fsm.DeleteInstanceProfile{Account: account, Name: "Profile1"}, awstypes.CodeDeleteConflict, inUse)
	one.Role, one.ModIndex = "", 0
	d.ok(fsm.SetInstanceProfile{Profile: one})
	d.ok(fsm.DeleteIdentity{ID: role})
	d.ok(fsm.DeleteInstanceProfile{Account: account, Name: "profile1"})
	if _, ok := d.View().InstanceProfile(other, theirs.Name); !ok {
		t.Error("the profile of another account is gone as well")
	}
}

func TestInstanceProfileCommandsCheck(t *testing.T) {
	t.Parallel()
	indexed, strange, nameless, pathless := instanceProfile(1), instanceProfile(1), instanceProfile(1), instanceProfile(1)
	indexed.ModIndex, strange.ID, nameless.Name, pathless.Path = 1, "AROAX", "", "eng"
	for _, p := range []fsm.InstanceProfile{indexed, strange, nameless, pathless} {
		for _, args := range []fsm.Args{fsm.CreateInstanceProfile{Profile: p}, fsm.SetInstanceProfile{Profile: p}} {
			if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: start}, args); err == nil {
				t.Errorf("%+v was taken", args)
			}
		}
	}
	for _, args := range []fsm.Args{fsm.DeleteInstanceProfile{Account: account}, fsm.SetAccount{ID: "1"}} {
		if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: start}, args); err == nil {
			t.Errorf("%+v was taken", args)
		}
	}
	tagged := instanceProfile(1)
	tagged.Tags = make([]fsm.Tag, 51)
	started(t, nil).refused(fsm.CreateInstanceProfile{Profile: tagged}, awstypes.CodeEntityLimitExceeded, "Cannot exceed quota for TagsPerInstanceProfile: 50")
}

// An alias belongs to at most one account of the cluster. Closing the account releases it.
func TestAccountSettings(t *testing.T) {
	t.Parallel()
	const other = "777788889999"
	d := started(t, nil)
	d.ok(createAccount(other))
	d.ok(fsm.SetAccount{ID: other, Alias: "dev", Passwords: passwordPolicy()})
	const taken = "The account alias dev already exists."
	d.refused(fsm.SetAccount{ID: account, Alias: "dev"}, awstypes.CodeEntityAlreadyExists, taken)
	d.ok(fsm.SetAccount{ID: account, Alias: "prod"})
	d.refused(fsm.SetAccount{ID: "999999999999", Alias: "lost"}, awstypes.CodeNoSuchEntity, "The account 999999999999 does not exist.")
	a, _ := d.View().Account(other)
	if diff := cmp.Diff(a.Passwords, passwordPolicy()); a.Alias != "dev" || diff != "" || a.Status != fsm.StatusActive || a.Created != start {
		t.Errorf("got %+v, -got+want:\n%s", a, diff)
	}
	d.ok(fsm.SetAccount{ID: other, Alias: "dev"})
	if a, _ := d.View().Account(other); a.Alias != "dev" || a.Passwords != nil {
		t.Errorf("without a password policy: got %+v", a)
	}
	d.ok(fsm.CloseAccount{ID: other})
	d.refused(fsm.SetAccount{ID: other, Alias: "late"}, awstypes.CodeNoSuchEntity, "The account 777788889999 does not exist.")
	d.ok(fsm.SetAccount{ID: account, Alias: "dev"})
	if a, _ := d.View().Account(account); a.Alias != "dev" {
		t.Errorf("the alias of a closed account: got %+v", a)
	}
}
