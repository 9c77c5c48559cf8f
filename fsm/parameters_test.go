package fsm_test

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

func parameterID(path string) fsm.ParameterID {
	return fsm.ParameterID{Account: account, Region: region, Path: path}
}

func putParameter(path string, number int64) fsm.PutParameter {
	return fsm.PutParameter{Name: "/" + path, Version: fsm.ParameterVersion{
		ParameterID: parameterID(path), Number: number, Type: "String", Value: fmt.Append(nil, "value ", number),
		DataType: "text", Created: start, CreatedBy: "arn:aws:iam::111122223333:root",
	}}
}

// putExpiring returns an advanced SecureString with a notification at due, which expires then too.
func putExpiring(path string, number, due int64) fsm.PutParameter {
	c := putParameter(path, number)
	c.Tags = []fsm.Tag{{Key: "team", Value: "payments"}}
	v := &c.Version
	v.Type, v.Advanced, v.KeyID, v.KeyARN = "SecureString", true, "alias/app", keyARN(1)
	v.Description, v.AllowedPattern = "description", ".+"
	v.Policies = []fsm.ParameterPolicy{{Type: "Expiration", Text: "{}", Due: due}, {Type: "NoChangeNotification", Text: "{}", Due: due}}
	return c
}

func labelParameter(path string, version int64, labels ...string) fsm.LabelParameter {
	return fsm.LabelParameter{ParameterID: parameterID(path), Version: version, Labels: labels}
}

func shareParameter(path, policy string) fsm.ShareParameter {
	return fsm.ShareParameter{ParameterID: parameterID(path), PolicyID: "share-1", Policy: policy}
}

func setDefaultTier(value string) fsm.SetParameterSetting {
	return fsm.SetParameterSetting{Setting: fsm.ParameterSetting{Account: account, Region: region,
		ID: "/ssm/parameter-store/default-parameter-tier", Value: value, Modified: start, ModifiedBy: "arn:aws:iam::111122223333:root"}}
}

var parameterGoldens = []fsm.Args{
	putExpiring("app/password", 1, start+day),
	labelParameter("app/password", 1, "live", "canary"),
	fsm.UnlabelParameter(labelParameter("app/password", 1, "canary")),
	fsm.SetParameterTags{ParameterID: parameterID("app/password"), Tags: []fsm.Tag{{Key: "env", Value: "prod"}}},
	shareParameter("app/password", policy1),
	setDefaultTier("Advanced"),
	fsm.RunParameterPolicy{ParameterID: parameterID("app/password"), Due: start + day},
	fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("app/password"), parameterID("other")}},
}

// addParameters puts records into every table of Parameter Store.
func (d *driver) addParameters() {
	d.t.Helper()
	for _, args := range parameterGoldens[:6] {
		d.ok(args)
	}
}

// parameterArgs generates commands over a few parameters.
func (g *generator) parameterArgs() fsm.Args {
	path, number := []string{"a", "a/b", "a/b/c"}[g.rng.IntN(3)], 1+g.rng.Int64N(2)
	choices := []fsm.Args{
		putParameter(path, number), putExpiring(path, number, start), labelParameter(path, number, "live"),
		fsm.UnlabelParameter(labelParameter(path, number, "live")), shareParameter(path, policy1),
		fsm.RunParameterPolicy{ParameterID: parameterID(path), Due: start}, setDefaultTier("Advanced"), setDefaultTier(""),
		fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID(path), parameterID("other")}},
	}
	return choices[g.rng.IntN(len(choices))]
}

func (d *driver) wantParameterConflict(args fsm.Args) {
	d.t.Helper()
	digest := d.Digest()
	if r := d.do(args); !r.Conflict || d.Digest() != digest {
		d.t.Errorf("%+v: got %+v, want a conflict that changes nothing", args, r)
	}
}

func TestParameterVersionsAreEvictedAndErased(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	for number := range int64(100) {
		d.ok(putParameter("a", number+1))
	}
	d.wantParameterConflict(putParameter("a", 100))
	d.wantParameterConflict(putParameter("a", 102))
	d.ok(labelParameter("a", 1, "live"))
	if r := d.do(putParameter("a", 101)); r.Err == nil || r.Err.Code != "ParameterMaxVersionLimitExceeded" {
		t.Errorf("evicting a labeled version: %+v", r)
	}
	if e := d.View().Erasure(); e != nil {
		t.Errorf("an erasure before any value was destroyed: %+v", e)
	}
	d.ok(labelParameter("a", 2, "live"))
	r := d.do(putParameter("a", 101))
	if e := d.View().Erasure(); e == nil || e.ModIndex != r.Index || len(r.Erased) > 0 {
		t.Errorf("the eviction %+v left the erasure %+v", r, e)
	}
	p, _ := d.View().Parameter(parameterID("a"))
	if _, kept := d.View().ParameterVersion(p, 1); kept || p.Oldest != 2 || d.TableSizes()["parameterVersions"] != 100 {
		t.Errorf("after the eviction: %+v", p)
	}
	d.wantParameterConflict(labelParameter("a", 1, "live"))
}

func TestDeletedParametersLeaveNothing(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	for _, path := range []string{"a", "b"} {
		d.ok(putParameter(path, 1))
		d.ok(putExpiring(path, 2, start+day))
		d.ok(shareParameter(path, policy1))
	}
	index := d.ok(fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("a"), parameterID("missing"), parameterID("b")}})
	for _, table := range []string{"parameters", "parameterVersions", "policies"} {
		if n := d.TableSizes()[table]; n != 0 {
			t.Errorf("table %s has %d records", table, n)
		}
	}
	if v := d.View(); v.Erasure().ModIndex != index || len(v.DueParameters(start+day, 1)) > 0 {
		t.Errorf("the erasure is %+v, and %v are due", v.Erasure(), v.DueParameters(start+day, 1))
	}
}

func TestParameterPoliciesRunOnceAndInOrder(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(putExpiring("a", 1, start+day))
	run := fsm.RunParameterPolicy{ParameterID: parameterID("a"), Due: start + day}
	d.wantParameterConflict(run)
	d.time = start + day
	d.wantParameterConflict(fsm.RunParameterPolicy{ParameterID: parameterID("a"), Due: start})
	d.ok(run)
	if p, ok := d.View().Parameter(parameterID("a")); !ok || p.Policies[0].Finished || !p.Policies[1].Finished {
		t.Fatalf("after the notification: %+v", p)
	}
	d.ok(run)
	if _, ok := d.View().Parameter(parameterID("a")); ok || d.View().Erasure() == nil {
		t.Error("the expired parameter was not deleted and erased")
	}
	d.wantParameterConflict(run)
}

func TestParameterQuotas(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.BulkParameters(9_999, func(i int) fsm.PutParameter { return putParameter(fmt.Sprint(i), 1) })
	d.ok(putParameter("last", 1))
	more := putParameter("more", 1)
	if r := d.do(more); r.Err == nil || r.Err.Code != "ParameterLimitExceeded" || !d.View().StandardParametersFull(account, region) {
		t.Errorf("the 10,001st standard parameter: %+v", r)
	}
	more.AnyTier = true
	if r := d.do(more); !r.Conflict {
		t.Errorf("with a tier that the leader chose: %+v", r)
	}
	d.ok(putParameter("last", 2))
	d.ok(putExpiring("last", 3, 0))
	d.ok(more)
	if r := d.do(putParameter("last", 4)); !r.Conflict {
		t.Errorf("a downgrade: %+v", r)
	}
}

func parameterPaths(all iter.Seq[*fsm.Parameter]) string {
	var paths []string
	for p := range all {
		paths = append(paths, p.Path)
	}
	return strings.Join(paths, " ")
}

func TestParameterLists(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	for _, path := range slices.Backward([]string{"a", "a-b", "a/b", "a/b/c", "a/c", "ab/c", "b"}) {
		d.ok(putParameter(path, 1))
	}
	v := restore(t, persist(t, d.Machine)).View()
	for want, got := range map[string]iter.Seq[*fsm.Parameter]{
		"a a-b a/b a/b/c a/c ab/c b": v.Parameters(account, region, "", ""),
		"a/b a/b/c a/c":              v.Parameters(account, region, "a/", ""),
		"a/b/c a/c":                  v.Parameters(account, region, "a/", "a/b"),
		"a a-b b":                    v.ChildParameters(account, region, "", ""),
		"a/b a/c":                    v.ChildParameters(account, region, "a/", ""),
		"a/c":                        v.ChildParameters(account, region, "a/", "a/b"),
		"":                           v.Parameters("444455556666", region, "", ""),
	} {
		if paths := parameterPaths(got); paths != want {
			t.Errorf("got %q, want %q", paths, want)
		}
	}
	if _, ok := v.Parameter(fsm.ParameterID{Account: account, Region: region + "/a", Path: "b"}); ok {
		t.Error("a slash in the Region led to a parameter")
	}
}

func TestParametersKeepTheirRegion(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(putParameter("a", 1))
	elsewhere := fsm.SetConfig{Regions: new(fsm.NewRegions([]string{"eu-west-1"}))}
	d.refused(elsewhere, "ConflictException", "There are parameters in the Region us-east-1, which is not among those named. Nothing was changed.")
	d.ok(fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("a")}})
	d.ok(elsewhere)
}

func TestParametersAreRestored(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.addParameters()
	backup, id := d.Snapshot(), [16]byte{1}
	d.ok(fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("app/password")}})
	d.ok(putParameter("newer", 1))
	d.ok(fsm.RestoreState{Restore: id, Parts: d.stage(backup, id)})
	v := d.View()
	if got := parameterPaths(v.Parameters(account, region, "", "")); got != "app/password" || len(v.DueParameters(start+day, 9)) != 1 {
		t.Fatalf("the parameters are %q", got)
	}
	p, _ := v.Parameter(parameterID("app/password"))
	version, _ := v.ParameterVersion(p, 1)
	if text, _ := v.PolicyText(p.Share.Hash); text != policy1 || string(version.Value) != "value 1" {
		t.Errorf("the policy is %q, and the version %v", text, version)
	}
}
