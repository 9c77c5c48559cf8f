package fsm_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const kmipKeyTaken = "Another KMIP client has this public key. Generate a new key pair."

var (
	kmipRole          = identity(fsm.KindRole, 77)
	kmipClientGoldens = []fsm.Args{
		fsm.CreateKMIPClient{Client: kmipClient("db", 1).Client, Authority: kmipCA(1)},
		kmipCertificates("db", 1, 2),
		fsm.DeleteKMIPClient{Account: account, Name: "db"},
		fsm.SetKMIPAuthority{Authority: fsm.KMIPAuthority{Current: *kmipCA(1), Next: kmipCA(2)}},
	}
)

func kmipCA(n byte) *fsm.AuthorityKey {
	return &fsm.AuthorityKey{Cert: []byte{'c', n}, SealedKey: []byte{'k', n}}
}

func kmipPublicKey(n int) []byte { return fmt.Append(nil, "public key ", n) }

// kmipCertificates gives a client the numbered keys. Those with higher numbers expire later.
func kmipCertificates(name string, keys ...int) fsm.SetKMIPCertificates {
	c := fsm.SetKMIPCertificates{Account: account, Name: name}
	for _, n := range keys {
		c.Certificates = append(c.Certificates, fsm.KMIPCertificate{PublicKey: kmipPublicKey(n), Issued: start, Expires: start + 1000 + int64(n)})
	}
	return c
}

func kmipClient(name string, key int) fsm.CreateKMIPClient {
	return fsm.CreateKMIPClient{Client: fsm.KMIPClient{
		Account: account, Name: name, Region: region, Group: "databases", Key: keyARN(1), RoleID: kmipRole.ID,
		Product: "pg_tde", Created: start, Certificates: kmipCertificates(name, key).Certificates,
	}}
}

// addKMIPClient adds the client "db" with key 1, its role and the CA.
func (d *driver) addKMIPClient() {
	d.ok(create(kmipRole))
	d.ok(kmipClientGoldens[0])
}

func (g *generator) kmipClientArgs() fsm.Args {
	name, key := fmt.Sprint("client", g.rng.IntN(3)), g.rng.IntN(6)
	switch g.rng.IntN(8) {
	case 0:
		return fsm.DeleteKMIPClient{Account: account, Name: name}
	case 1:
		return fsm.SetKMIPAuthority{Authority: fsm.KMIPAuthority{Current: *kmipCA(byte(key))}}
	case 2, 3:
		return kmipCertificates(name, key, key+1)
	case 4:
		return create(kmipRole)
	}
	return kmipClient(name, key)
}

// kmipHolder returns the name of the client that has a numbered key, or "".
func kmipHolder(t *testing.T, v *fsm.View, key int) string {
	t.Helper()
	c, cert, ok := v.KMIPClientByKey(sha256.Sum256(kmipPublicKey(key)))
	if !ok {
		return ""
	}
	wantEqual(t, "the certificate's key", cert.PublicKey, kmipPublicKey(key))
	return c.Name
}

func TestKMIPPublicKeyHasOneClient(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.addKMIPClient()
	d.refused(kmipClient("db", 2), awstypes.CodeAlreadyExists, "The KMIP client db already exists.")
	d.refused(kmipClient("nas", 1), awstypes.CodeAlreadyExists, kmipKeyTaken)
	d.ok(kmipClient("nas", 3))
	d.refused(kmipCertificates("nas", 3, 1), awstypes.CodeAlreadyExists, kmipKeyTaken)
	holders := func() []string {
		return []string{kmipHolder(t, d.View(), 1), kmipHolder(t, d.View(), 2), kmipHolder(t, d.View(), 3)}
	}
	d.ok(kmipCertificates("db", 1, 2))
	wantEqual(t, "with two keys", holders(), []string{"db", "db", "nas"})
	d.ok(kmipCertificates("db", 2))
	wantEqual(t, "without the old key", holders(), []string{"", "db", "nas"})
	d.ok(fsm.DeleteKMIPClient{Account: account, Name: "db"})
	wantEqual(t, "without the client", holders(), []string{"", "", "nas"})
	d.refused(fsm.DeleteKMIPClient{Account: account, Name: "db"}, awstypes.CodeNotFound, "The KMIP client db does not exist.")
	d.refused(kmipCertificates("db", 1), awstypes.CodeNotFound, "The KMIP client db does not exist.")
}

func TestKMIPClientNeedsItsRoleAndRoom(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.refused(kmipClient("db", 1), awstypes.CodeNotFound, "The account has no role with the ID "+kmipRole.ID+".")
	d.addKMIPClient()
	if r := d.do(fsm.CreateKMIPClient{Client: kmipClient("nas", 2).Client, Authority: kmipCA(2)}); !r.Conflict {
		t.Errorf("a second CA: got %+v, want a conflict", r)
	}
	for n := 2; n <= 1000; n++ {
		d.ok(kmipClient(fmt.Sprint("client", n), n))
	}
	d.refused(kmipClient("last", 1001), awstypes.CodeLimitExceeded, "The account has 1000 KMIP clients, which is the limit.")
	d.ok(kmipCertificates("db", 2000))
	order := slices.Collect(d.Snapshot().KMIPClientsByExpiry())
	wantEqual(t, "first and last to expire", []string{order[0].Name, order[999].Name}, []string{"client2", "db"})
}

func TestRevocationInvalidatesAKMIPClientsWrite(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.addKMIPClient()
	v := d.View()
	kmipHolder(t, v, 1)
	d.ok(fsm.DeleteKMIPClient{Account: account, Name: "db"})
	if r := d.with(fsm.ReqKey{9}, fsm.Meta{Reads: v.Reads()}, createKey(1)); !r.Conflict {
		t.Errorf("got %+v, want a conflict", r)
	}
}

func TestRestoreKeepsTheLiveKMIPAuthority(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	empty := d.Snapshot()
	d.addKMIPClient()
	backup := d.Snapshot()
	restoreTo := func(d *driver, s *fsm.Snapshot) {
		d.ok(fsm.RestoreState{Restore: restoreID, Parts: d.stage(s, restoreID)})
	}

	d.ok(fsm.SetKMIPAuthority{Authority: fsm.KMIPAuthority{Current: *kmipCA(2)}})
	changes, _ := d.Snapshot().PlanRestore(empty, false)
	removed := fsm.Change{Fate: fsm.FateRemoved, Kind: "KMIP client", Name: "arn:aws:kmsd::" + account + ":kmip-client/db", Account: account, Region: region}
	wantEqual(t, "the client is listed", slices.Contains(changes, removed), true)
	for _, s := range []*fsm.Snapshot{empty, backup} {
		restoreTo(d, s)
		wantEqual(t, "the CA", d.View().KMIPAuthority().Current, *kmipCA(2))
	}
	wantEqual(t, "the restored client", kmipHolder(t, d.View(), 1), "db")

	fresh := started(t, nil)
	restoreTo(fresh, backup)
	wantEqual(t, "the CA of a cluster that had none", fresh.View().KMIPAuthority().Current, *kmipCA(1))
}
