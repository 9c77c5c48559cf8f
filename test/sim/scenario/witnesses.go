package main

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// A witness is an acknowledged key or parameter that nobody changes or deletes. The witnesses in a state show which
// history it belongs to, without relying on the product's marks.
type witness struct {
	name string // the ID of a key, or the name of a parameter
	made time.Duration
	use  *request // returns the plaintext; nil if no ciphertext was acknowledged
	// isKey tells keys from parameters.
	isKey bool
	// before lists the earlier witnesses in the first state that had this one, and seenIn names that state.
	before []*witness
	seenIn string
}

func (x *witness) String() string { return fmt.Sprintf("%s of %.4f", x.name, x.made.Seconds()) }

func (x *witness) isIn(state *fsm.Snapshot) (found bool) {
	if x.isKey {
		_, found = state.View().Key(region, x.name)
		return found
	}
	_, found = state.View().Parameter(fsm.ParameterID{Account: account, Region: region, Path: x.name})
	return found
}

// witnesses are made one after the other.
type witnesses struct {
	*clients
	all []*witness
	// owed are those of which a copy must remain.
	owed []*witness
}

// witnessText is the plaintext of all witnesses. It is also valid base64.
const witnessText = "witness0"

// tryWitness makes one attempt to create a witness.
func (l *witnesses) tryWitness(m *machine) error {
	x := &witness{name: "witness-" + newUUID(), isKey: chance(0.7)}
	req := request{service: "ssm", operation: "PutParameter", input: object{"Name": x.name, "Type": "SecureString", "Value": witnessText}}
	if x.isKey {
		req = kmsRequest("CreateKey", object{"Description": x.name})
	}
	r := l.attempt(m, req, newUUID())
	if r.outcome != succeeded {
		return fmt.Errorf("a write through %v: %v", m, r)
	}
	x.made, x.use = r.came, &request{service: "ssm", operation: "GetParameter", input: object{"Name": x.name, "WithDecryption": true}}
	if x.isKey {
		x.name = r.text("KeyMetadata", "KeyId")
		x.use = l.decryptionWith(x.name, m)
	}
	l.all, l.owed = append(l.all, x), append(l.owed, x)
	return nil
}

func (l *witnesses) decryptionWith(key string, m *machine) *request {
	r := l.attempt(m, kmsRequest("Encrypt", object{"KeyId": key, "Plaintext": witnessText}), newUUID())
	if r.outcome != succeeded {
		return nil
	}
	return new(kmsRequest("Decrypt", object{"CiphertextBlob": r.text("CiphertextBlob")}))
}

// addWitnesses returns when all members have the new witnesses. They must be able to serve.
func (l *witnesses) addWitnesses(n int) {
	if n == 0 {
		return
	}
	for range n {
		l.await(healLimit, "the cluster does not serve", func() error { return l.tryWitness(pick(l.members...)) })
	}
	l.await(healLimit, "a member stays behind", func() error {
		for _, m := range l.members {
			if m.node() == nil || !l.newest().isIn(m.node().Cluster().State()) {
				return fmt.Errorf("%v lacks %v", m, l.newest())
			}
		}
		return nil
	})
}

func (l *witnesses) newest() *witness { return l.all[len(l.all)-1] }

func within(state *fsm.Snapshot, list []*witness) []*witness {
	return slices.DeleteFunc(slices.Clone(list), func(x *witness) bool { return !x.isIn(state) })
}

// lacking returns the witnesses of a list that none of the states has.
func lacking(states map[string]*fsm.Snapshot, list []*witness) []*witness {
	list = slices.Clone(list)
	for _, state := range states {
		list = slices.DeleteFunc(list, func(x *witness) bool { return x.isIn(state) })
	}
	return list
}

// runningStates returns the states of those machines that run, by name.
func runningStates(machines []*machine) map[string]*fsm.Snapshot {
	states := map[string]*fsm.Snapshot{}
	for _, m := range machines {
		if n := m.node(); n != nil {
			states[m.String()] = n.Cluster().State()
		}
	}
	return states
}

// checkPrefixes requires that all states which have a witness agree on the witnesses before it.
func (l *witnesses) checkPrefixes(states map[string]*fsm.Snapshot) {
	for _, name := range slices.Sorted(maps.Keys(states)) {
		has := within(states[name], l.all)
		for i, x := range has {
			if x.seenIn == "" {
				x.before, x.seenIn = has[:i], name
			}
			if !slices.Equal(x.before, has[:i]) {
				l.fail("history: the state of %s is spliced from two histories. Before %v it has\n%v, but %s had\n%v", name, x, has[:i], x.seenIn, x.before)
			}
		}
	}
}

// checkCopies requires that the states, which are all that exist, have every witness that is owed.
func (l *witnesses) checkCopies(states map[string]*fsm.Snapshot) {
	l.checkPrefixes(states)
	if lost := lacking(states, l.owed); len(lost) > 0 {
		l.fail("history: the last copies of %d acknowledged secrets were deleted: %v", len(lost), lost)
	}
}

// checkUsable requires that the cluster returns the plaintexts of all witnesses that are owed.
func (l *witnesses) checkUsable() {
	for _, x := range l.owed {
		if len(lacking(runningStates(l.members), []*witness{x})) > 0 {
			l.fail("history: the cluster lacks %v", x)
		}
		path := []string{"Parameter", "Value"}
		if x.isKey {
			l.require("kms", "EnableKey", object{"KeyId": x.name})
			path = []string{"Plaintext"}
		}
		if x.use == nil {
			continue
		}
		if r := l.insist(*x.use); r.outcome != succeeded || r.text(path...) != witnessText {
			l.fail("history: %v cannot be used: %s", x, r.body)
		}
	}
}
