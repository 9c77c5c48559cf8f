package commandtest

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

func TestRulesOfAccessMatchRealCalls(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	rules := readKeyRules(t)
	for _, c := range rules.Access {
		t.Run(c.Name, func(t *testing.T) {
			withAppSite(t, func(t *testing.T, s *appSite) {
				a := newAccessSite(s, rules.Statements, c)
				a.checkRealRights()
				a.checkShownRights()
				if c.Managed == "" {
					a.checkLosses()
				}
			})
		})
	}
}

func (a *accessSite) spareAlias() string { return strings.TrimSuffix(a.alias, "shop") + "spare" }

func (a *accessSite) checkRealRights() {
	names := []string{a.key, a.alias, a.spareAlias()}
	if a.Managed != "" {
		names = []string{a.Managed}
	}
	successes := a.successes(names...)
	for name, user := range a.Users {
		byKind := map[string]int{}
		for call, count := range successes {
			if call.user == name && call.kind != "lookup" {
				byKind[call.kind] += count
			}
		}
		got := strings.Join(slices.Sorted(maps.Keys(byKind)), " ")
		if n := byKind["Encrypt"]; n > 0 && n < len(names)*len(triedContexts) {
			got += " if"
		}
		if got != user.Can {
			a.t.Errorf("%s: real calls give %q, want %q", name, got, user.Can)
		}
	}
}

func (a *accessSite) checkShownRights() {
	var out struct {
		CanUse struct {
			Incomplete string
			Items      []struct {
				Principal            string
				Actions, Through, If []string
			}
		}
	}
	mustWork(a.t, json.Unmarshal([]byte(a.line(0, "", "key show --json "+cmp.Or(a.Managed, "shop")).out), &out))
	shown := map[string]string{}
	for _, item := range out.CanUse.Items {
		words := slices.Concat(item.Actions, item.Through)
		if len(item.If) > 0 {
			words = append(words, "if")
		}
		shown[item.Principal] = strings.ReplaceAll(strings.Join(words, " "), "kms:", "")
	}
	incomplete := false
	for name, user := range a.Users {
		want := user.Can
		if user.Unchecked {
			want = ""
			incomplete = true
		}
		if got := shown[a.arnOf(name)]; got != want {
			a.t.Errorf("%s: key show gives %q, want %q", name, got, want)
		}
	}
	if incomplete != (out.CanUse.Incomplete != "") {
		a.t.Errorf("got the caveat %q, want one: %t", out.CanUse.Incomplete, incomplete)
	}
}

func (a *accessSite) checkLosses() {
	oldKey := func(u accessUser) string { return u.OldKey }
	newKey := func(u accessUser) string { return u.NewKey }
	byAnyName := a.successes(a.key, a.alias, a.spareAlias())
	byAlias := a.successes(a.alias)

	preview := a.line(0, "", "key update spare --remove-alias shop --yes").err
	a.wantOutcomes("removal", preview, "access", a.newlyFailing(byAnyName, a.key, a.spareAlias()), oldKey)
	a.line(0, "", "key alias spare shop")

	preview = a.line(0, "", "key alias next shop --move --yes").err
	a.wantOutcomes("move", preview, "the old key", a.newlyFailing(byAnyName, a.key, a.spareAlias()), oldKey)
	a.storeValues("under the new key")
	a.wantOutcomes("move", preview, "access", a.newlyFailing(byAlias, a.alias), newKey)
	a.wantGains(preview, byAlias)
}

// wantGains checks who is said to gain access, and that a call of each newly succeeds.
func (a *accessSite) wantGains(preview string, before map[triedCall]int) {
	gained := map[string]bool{}
	for call := range a.successes(a.alias) {
		gained[call.user] = gained[call.user] || before[call] == 0
	}
	named := a.namedIn(preview, "May gain access")
	for name, user := range a.Users {
		if named[name] != user.Gains || (user.Gains && !gained[name]) {
			a.t.Errorf("%s: named as gaining: %t, gains: %t, want %t", name, named[name], gained[name], user.Gains)
		}
	}
}

// newlyFailing returns the users with a call that succeeded before, and now fails by each of the names.
func (a *accessSite) newlyFailing(before map[triedCall]int, names ...string) map[string]bool {
	after := a.successes(names...)
	users := map[string]bool{}
	for call := range before {
		if after[call] == 0 {
			users[call.user] = true
		}
	}
	return users
}

func (a *accessSite) wantOutcomes(change, preview, what string, failing map[string]bool, outcome func(accessUser) string) {
	a.t.Helper()
	certain := a.namedIn(preview, "Loses "+what)
	possible := a.namedIn(preview, "May lose "+what)
	for name, user := range a.Users {
		got := lossOutcome{certain[name], possible[name], failing[name]}
		if want, known := lossOutcomes[outcome(user)]; !known || got != want {
			a.t.Errorf("%s, %s, %s: got %+v, want %q", name, change, what, got, outcome(user))
		}
	}
}

func TestRulesOfOwnersMatchRealCalls(t *testing.T) {
	sweep.Long(t)
	rules := readKeyRules(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.addOwners(rules)
		for name, c := range rules.Keys {
			tags := []appInput{}
			for key, value := range c.Tags {
				tags = append(tags, appInput{"TagKey": key, "TagValue": value})
			}
			key := s.newKey(name, appInput{"Tags": tags})
			var allowed []string
			for _, owner := range slices.Sorted(maps.Keys(members)) {
				if members[owner].Call(t.Context(), "kms:DisableKey", appInput{"KeyId": key}, nil) == nil {
					allowed = append(allowed, owner)
				}
			}
			var out struct {
				Owner struct{ Owners, Notes []string }
			}
			mustWork(t, json.Unmarshal([]byte(s.line(0, "", "key show --json "+name).out), &out))
			if strings.Join(allowed, ", ") != c.Owners || !slices.Equal(out.Owner.Owners, allowed) {
				t.Errorf("%s: real calls give %q and key show %q, want %q", name, allowed, out.Owner.Owners, c.Owners)
			}
			if note := cmp.Or(out.Owner.Notes...); !strings.Contains(note, c.Note) || (c.Note == "" && note != "") {
				t.Errorf("%s: got the note %q, want %q", name, note, c.Note)
			}
		}
	})
}

// addOwners creates the teams and other owners, and returns a client of one member of each.
func (s *appSite) addOwners(rules keyRules) map[string]*kmsclient.Client {
	users := &busyKey{appSite: s, holders: map[string]*kmsclient.Client{}}
	members := map[string]*kmsclient.Client{}
	for _, arguments := range rules.Teams {
		team := strings.Fields(arguments)[0]
		s.line(0, "", "team create "+arguments)
		s.as(s.line(0, "", "user create in-"+team+" --team "+team), func() { members["team "+team] = s.api() })
	}
	for owner, prefix := range rules.Attached {
		kind, name, _ := strings.Cut(owner, " ")
		policy := ownership.Prefix{Name: prefix + "/", Region: testRegion}.PolicyARN(s.account)
		users.addUser(name)
		members[owner] = users.holders[name]
		if kind == "user" {
			s.do("iam:AttachUserPolicy", appInput{"UserName": name, "PolicyArn": policy}, nil)
			continue
		}
		s.do("iam:CreateGroup", appInput{"GroupName": name}, nil)
		s.do("iam:AddUserToGroup", appInput{"GroupName": name, "UserName": name}, nil)
		s.do("iam:AttachGroupPolicy", appInput{"GroupName": name, "PolicyArn": policy}, nil)
	}
	return members
}
