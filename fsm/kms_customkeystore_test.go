package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func customStore(i int, state awstypes.ConnectionState) fsm.CustomKeyStore {
	return fsm.CustomKeyStore{Account: account, Region: region, ID: fmt.Sprint("cks-", i), Name: fmt.Sprint("store ", i), Created: start,
		Endpoint: "https://xks.example.com", Path: fmt.Sprintf("/%d/kms/xks/v1", i), AccessKeyID: "PROXY", Secret: []byte("sealed"), State: state}
}

func failedStore() fsm.CustomKeyStore {
	s := customStore(1, awstypes.ConnectionFailed)
	s.Failure, s.Service, s.ServiceOwner = "INVALID_CREDENTIALS", "com.amazonaws.vpce.us-east-1.vpce-svc-a", account
	return s
}

func createInStore(i int, external string) fsm.CreateKey {
	c := createKey(i)
	c.Key.Origin, c.Key.External = awstypes.OriginKeyStore, &fsm.ExternalKey{Store: "cks-1", ID: external}
	return c
}

func restoreInStore(i int, external string) fsm.RestoreKey {
	c := restoredKey(i)
	c.Kept.Key.Origin, c.Kept.Key.External = awstypes.OriginKeyStore, &fsm.ExternalKey{Store: "cks-1", ID: external}
	return c
}

var (
	endCustomStore = fsm.DeleteCustomStore{Account: account, Region: region, ID: "cks-1"}
	setRoutes      = fsm.SetConfig{Routes: &fsm.Routes{List: []fsm.Route{{Name: "xks.example.com",
		Addresses: []string{"192.0.2.1:443"}, Roots: "PEM", Service: "service"}}}}
)

// populatedCustom adds a custom key store with a key and a route.
func populatedCustom(t testing.TB) *driver {
	t.Helper()
	d := populatedStores(t)
	d.ok(setRoutes)
	d.ok(fsm.CreateCustomStore{Store: failedStore()})
	d.ok(createInStore(900, "a"))
	return d
}

// customArgs generates commands over a few custom key stores and their keys.
func (g *generator) customArgs() fsm.Args {
	s := customStore(1+g.rng.IntN(2), []awstypes.ConnectionState{awstypes.Connected, awstypes.Disconnected}[g.rng.IntN(2)])
	return []fsm.Args{
		fsm.CreateCustomStore{Store: s}, fsm.SetCustomStore{Store: s}, fsm.DeleteCustomStore{Account: account, Region: region, ID: s.ID},
		createInStore(900+g.rng.IntN(8), fmt.Sprint(g.rng.IntN(4))),
	}[g.rng.IntN(4)]
}

func TestCustomStores(t *testing.T) {
	t.Parallel()
	const gone, taken = "The custom key store does not exist.", "The external key a is already associated with a KMS key in this external key store."
	d, s := started(t, nil), customStore(1, awstypes.Disconnected)
	for _, args := range []fsm.Args{createInStore(1, "a"), restoreInStore(1, "a"), fsm.SetCustomStore{Store: s}, endCustomStore} {
		d.refused(args, "CustomKeyStoreNotFoundException", gone)
	}
	d.ok(fsm.CreateCustomStore{Store: s})
	if r := d.do(fsm.CreateCustomStore{Store: s}); !r.Conflict {
		t.Errorf("an id that is taken: got %+v", r)
	}
	namesake := customStore(2, awstypes.Disconnected)
	namesake.Name = s.Name
	d.refused(fsm.CreateCustomStore{Store: namesake}, "CustomKeyStoreNameInUseException", "The name is already associated with the custom key store cks-1.")
	if d.ok(fsm.SetCustomStore{Store: s}); d.View().Erasure() != nil {
		t.Error("a secret that stays is erased")
	}
	s.Secret = []byte("another")
	for _, args := range []fsm.Args{fsm.SetCustomStore{Store: s}, endCustomStore} {
		if index := d.ok(args); d.View().Erasure().ModIndex != index {
			t.Errorf("%T: the end of a secret is not noted", args)
		}
	}

	d.ok(fsm.CreateCustomStore{Store: s})
	d.ok(restoreInStore(1, "a"))
	var snapshot bytes.Buffer
	if err := d.Snapshot().Persist(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := d.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	if kept, _ := d.View().BackupKey(region, keyID(1)); *kept.Key.External != (fsm.ExternalKey{Store: "cks-1", ID: "a"}) {
		t.Errorf("got %+v", kept.Key)
	}
	d.refused(createInStore(2, "a"), "XksKeyAlreadyInUseException", taken)
	d.refused(restoreInStore(2, "a"), "XksKeyAlreadyInUseException", taken)
	d.refused(endCustomStore, "CustomKeyStoreHasCMKsException", "The custom key store cks-1 contains KMS keys.")
}

func TestCustomStoreInModule(t *testing.T) {
	t.Parallel()
	d, key := started(t, nil), createInStore(1, keyID(1))
	s := fsm.CustomKeyStore{Account: account, Region: region, ID: "cks-1", Name: "a", Cluster: "cluster-a",
		Anchor: "PEM", Secret: []byte("sealed"), State: awstypes.Connected}
	d.ok(fsm.CreateCustomStore{Store: s})
	d.refused(key, "CustomKeyStoreNotFoundException", "The custom key store does not exist.")
	key.Key.Origin, key.Key.External.Epoch = awstypes.OriginCloudHSM, 2
	d.ok(key)
	checkSnapshot(t, "snapshot-1-modules.hex", d)
	var snapshot bytes.Buffer
	if err := d.Snapshot().Persist(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := d.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	d.refused(endCustomStore, "CustomKeyStoreHasCMKsException", "The custom key store cks-1 contains KMS keys.")
	s.ID, s.Name = "cks-2", "b"
	d.refused(fsm.CreateCustomStore{Store: s}, "CloudHsmClusterInUseException", "The CloudHSM cluster is already associated with the custom key store cks-1.")
}

func TestCustomStoresAreChecked(t *testing.T) {
	t.Parallel()
	without, foreign := restoreInStore(1, "a"), createInStore(1, "a")
	without.Kept.Key.External, foreign.Key.Origin = nil, awstypes.OriginKMS
	for _, args := range []fsm.Args{
		without, foreign, fsm.CreateCustomStore{Store: customStore(1, "CONNECTING")}, fsm.SetCustomStore{Store: customStore(1, awstypes.ConnectionFailed)},
		fsm.DeleteCustomStore{}, fsm.SetConfig{Routes: &fsm.Routes{List: []fsm.Route{{Name: "a"}}}},
	} {
		if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, args); err == nil {
			t.Errorf("%+v was taken", args)
		}
	}
}
