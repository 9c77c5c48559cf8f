package keyshare_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// expected has the calls that each change should allow, and those that it should end.
var expected = map[string]struct{ allowed, ended string }{
	"use":          {"Encrypt GenerateDataKey Decrypt ReEncrypt", ""},
	"encrypt":      {"Encrypt GenerateDataKey", "Decrypt ReEncrypt"},
	"decrypt":      {"Decrypt ReEncrypt", "Encrypt GenerateDataKey"},
	"admin":        {"PutKeyPolicy", ""},
	"remove admin": {"", "PutKeyPolicy"},
	"remove":       {"", "Encrypt GenerateDataKey Decrypt ReEncrypt PutKeyPolicy"},
}

// A history makes random changes, and remembers what they should have left.
type history struct {
	*site
	random      *rand.Rand
	teams       map[string][]string // by user
	wantShares  map[string]bool
	handwritten []string
	verdicts    map[bool]int
}

func TestVerdictsAgreeWithRealCalls(t *testing.T) {
	h := &history{site: newSite(t), random: rand.New(rand.NewPCG(sweep.Seed(t), 0)), teams: map[string][]string{}, verdicts: map[bool]int{}}
	decrypting := h.NewManagedPolicy(t, testkit.Account, "decrypting", allowing("kms:Decrypt", inShop))
	for range sweep.Size(12, 300) {
		h.useNewKey(obj{})
		h.wantShares = map[string]bool{}
		h.handwritten = nil
		for range 30 {
			switch h.random.IntN(12) {
			case 0, 1:
				h.changeTeams()
			case 2:
				h.addStatement()
			case 3:
				h.grant(h.pickPrincipal(), h.pick("Encrypt", "Decrypt"))
			case 4:
				id := h.pick(h.groups["team ops"], h.identities["app job"].ID, h.identities["team pay"].ID)
				h.Change(t, id, func(i *fsm.Identity) { i.Attached = strings.Fields(h.pick(decrypting, "", "")) })
			default:
				h.changeShare()
			}
		}
	}
	if h.verdicts[true] < 10 || h.verdicts[false] < 10 {
		t.Errorf("the verdicts are too one-sided: %v", h.verdicts)
	}
}

func (h *history) pick(choices ...string) string { return choices[h.random.IntN(len(choices))] }

func (h *history) pickHolder() string { return h.pick(slices.Sorted(maps.Keys(h.callers))...) }

func (h *history) pickPrincipal() string {
	own := h.identities[h.pickHolder()].ARN()
	return h.pick(own, own, own, awstypes.RootARN(testkit.OtherAccount), awstypes.SessionARN(testkit.Account, "team-ops", "node-1"))
}

func (h *history) changeTeams() {
	user := h.pick("user ann", "user bob")
	h.teams[user] = [][]string{nil, {"team pay"}, {"team ops"}, {"team pay", "team ops"}}[h.random.IntN(4)]
	h.setTeams(user, h.teams[user]...)
}

func (h *history) addStatement() {
	action := h.pick("kms:Encrypt", "kms:Decrypt")
	whole := h.identities[h.pick("user ann", "user bob", "app job", "team pay")].ARN()
	text := h.pick(
		statement("Allow", h.pickPrincipal(), action, ""),
		statement("Allow", h.pick(h.pickPrincipal(), "*"), action, inShop),
		statement("Deny", h.pick(whole, whole, awstypes.RootARN(testkit.OtherAccount)), action, ""),
	)
	h.putPolicy(h.withStatement(text))
	h.handwritten = append(h.handwritten, text)
}

func (h *history) changeShare() {
	holder := h.pickHolder()
	what := h.pick("use", "encrypt", "decrypt", "admin", "remove admin", "remove", "remove")
	if holder == partner && strings.HasSuffix(what, "admin") {
		return
	}
	h.change(what, holder)
	h.remember(what, holder)
	wantSame(h.t, h.shares(), slices.Sorted(maps.Keys(h.wantShares)))
	policy := h.policy()
	for _, text := range h.handwritten {
		wantSame(h.t, strings.Contains(policy, text), true)
	}
	want := h.callsAgree(what, holder)
	h.verdicts[want]++
	h.wantVerdict(testkit.Root, what, holder, want)
	if h.t.Failed() {
		h.t.Fatalf("teams: %v\npolicy: %s", h.teams, policy)
	}
}

func (h *history) remember(what, holder string) {
	if !strings.HasSuffix(what, "admin") {
		for _, level := range []string{"use", "encrypt", "decrypt"} {
			delete(h.wantShares, holder+" "+level)
		}
	}
	if strings.HasPrefix(what, "remove") {
		delete(h.wantShares, holder+" admin")
	} else {
		h.wantShares[holder+" "+what] = true
	}
}

// callsAgree reports whether real calls by a holder and its members are decided as a change intends.
func (h *history) callsAgree(what, holder string) bool {
	for name, caller := range h.callers {
		if name != holder && !slices.Contains(h.teams[name], holder) {
			continue
		}
		can := func(operation string) bool { return h.can(caller, operation) }
		cannot := func(operation string) bool { return !can(operation) }
		if slices.ContainsFunc(strings.Fields(expected[what].allowed), cannot) || slices.ContainsFunc(strings.Fields(expected[what].ended), can) {
			return false
		}
	}
	return true
}
