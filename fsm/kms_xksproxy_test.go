package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func keyStore(name string) fsm.XKSProxyStore {
	return fsm.XKSProxyStore{Account: account, Name: name, Created: start, Keys: []string{keyARN(1), keyARN(2)},
		Principals: []string{"arn:aws:iam::111122223333:*"}, Services: []string{"s3.*"}, Regions: []string{"eu-west-1"}, Rate: 1800}
}

func storeKey(store, id string) fsm.AccessKey {
	return fsm.AccessKey{ID: id, Account: account, Type: awstypes.PrincipalKeyStore, UniqueID: store,
		Status: fsm.StatusActive, Created: start, SecretTerm: 1, Secret: []byte("sealed " + id)}
}

func createStore(name, id string) fsm.CreateKeyStore {
	return fsm.CreateKeyStore{Store: keyStore(name), AccessKey: storeKey(name, id)}
}

// populatedStores adds a key store.
func populatedStores(t testing.TB) *driver {
	t.Helper()
	d := populatedServices(t)
	d.ok(createStore("archive", "STOREKEY1"))
	return d
}

func TestKeyStores(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	credentials := func(name string) (ids []string) {
		for _, k := range d.View().AccessKeys(account, awstypes.PrincipalKeyStore, name) {
			ids = append(ids, k.ID)
		}
		return ids
	}
	want := func(name string, ids ...string) {
		t.Helper()
		if diff := cmp.Diff(ids, credentials(name)); diff != "" {
			t.Errorf("credentials of %s (-want +got):\n%s", name, diff)
		}
	}
	index := d.ok(createStore("archive", "A1"))
	d.ok(createStore("Archive", "B1"))
	s, ok := d.View().XKSProxyStore(account, "archive")
	wanted := keyStore("archive")
	wanted.ModIndex = index
	if diff := cmp.Diff(&wanted, s); !ok || diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if arn, ok := s.Key(keyID(2)); !ok || arn != keyARN(2) {
		t.Errorf("got %s, %t", arn, ok)
	}
	for _, id := range []string{"", keyID(3), keyID(2)[1:], keyARN(2), "key/" + keyID(2)} {
		if arn, ok := s.Key(id); ok {
			t.Errorf("%q is the key %s", id, arn)
		}
	}
	d.refused(createStore("archive", "A9"), "AlreadyExistsException", "The key store archive already exists.")
	if r := d.do(createStore("other", "A1")); !r.Conflict {
		t.Errorf("a credential that is taken: got %+v", r)
	}

	changed := keyStore("archive")
	changed.Rate, changed.Principals = 0, nil
	d.ok(fsm.SetKeyStore{Store: changed, AccessKey: new(storeKey("archive", "A2"))})
	want("archive", "A1", "A2")
	if s, _ := d.View().XKSProxyStore(account, "archive"); s.Rate != 0 || s.Principals != nil {
		t.Errorf("got %+v", s)
	}
	d.refused(fsm.SetKeyStore{Store: changed, AccessKey: new(storeKey("archive", "A3"))}, "LimitExceededException",
		"The key store archive has two credentials. End the old one first.")
	d.refused(fsm.SetKeyStore{Store: changed, Only: "A3"}, "NotFoundException", "The key store archive has no credential A3.")
	erased := d.View().Erasure()
	last := d.ok(fsm.SetKeyStore{Store: changed, Only: "A2"})
	want("archive", "A2")
	if e := d.View().Erasure(); erased != nil || e == nil || e.ModIndex != last {
		t.Errorf("the end of a secret is not noted: %+v, %+v", erased, e)
	}

	last = d.ok(fsm.DeleteKeyStore{Account: account, Name: "archive"})
	want("archive")
	want("Archive", "B1")
	if e := d.View().Erasure(); e.ModIndex != last {
		t.Errorf("the end of a secret is not noted: %+v", e)
	}
	d.refused(fsm.DeleteKeyStore{Account: account, Name: "archive"}, "NotFoundException", "The key store archive does not exist.")
	d.refused(fsm.SetKeyStore{Store: changed}, "NotFoundException", "The key store archive does not exist.")

	for i := range fsm.MaxKeyStores - 1 {
		d.ok(createStore(fmt.Sprintf("s%d", i), fmt.Sprintf("S%d", i)))
	}
	d.refused(createStore("one-more", "C"), "LimitExceededException", "The account has too many key stores.")
	if got := d.View().XKSProxyStores(account); len(got) != fsm.MaxKeyStores || got[0].Name != "Archive" {
		t.Errorf("got %d key stores", len(got))
	}
	d.ok(fsm.CloseAccount{ID: "444455556666"})
	closed := createStore("theirs", "D")
	closed.Store.Account, closed.AccessKey.Account = "444455556666", "444455556666"
	closed.Store.Keys = []string{strings.Replace(keyARN(1), account, "444455556666", 1)}
	d.refused(closed, "NoSuchEntity", "The account 444455556666 does not exist.")
}

func TestKeyStoresAreChecked(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*fsm.CreateKeyStore){
		"a name with a slash": func(c *fsm.CreateKeyStore) { c.Store.Name = "a/b"; c.AccessKey.UniqueID = "a/b" },
		"no keys":             func(c *fsm.CreateKeyStore) { c.Store.Keys = nil },
		"a key twice": func(c *fsm.CreateKeyStore) {
			c.Store.Keys = []string{keyARN(1), strings.Replace(keyARN(1), region, "eu-west-1", 1)}
		},
		"another's key": func(c *fsm.CreateKeyStore) {
			c.Store.Keys = []string{strings.Replace(keyARN(1), account, "444455556666", 1)}
		},
		"an empty rule":        func(c *fsm.CreateKeyStore) { c.Store.Services = []string{""} },
		"a rate":               func(c *fsm.CreateKeyStore) { c.Store.Rate = fsm.MaxStoreRate + 1 },
		"another's credential": func(c *fsm.CreateKeyStore) { c.AccessKey.UniqueID = "other" },
		"a user's credential":  func(c *fsm.CreateKeyStore) { c.AccessKey.Type = awstypes.PrincipalUser },
	} {
		c := createStore("archive", "A1")
		change(&c)
		if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, c); err == nil {
			t.Errorf("%s was taken", name)
		}
	}
	if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, createStore("archive", "A1")); err != nil {
		t.Error(err)
	}
	for name, want := range map[string]bool{"": false, "a": true, strings.Repeat("a", 64): true,
		strings.Repeat("a", 65): false, "aZ09-_": true, "a.b": false, "ä": false, "a b": false} {
		if fsm.ValidKeyStoreName(name) != want {
			t.Errorf("%q: want %t", name, want)
		}
	}
}
