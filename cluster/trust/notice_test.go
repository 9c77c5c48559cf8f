package trust_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
)

func TestNoticeNeedsTheNodesKeyOrASuccessor(t *testing.T) {
	t.Parallel()
	const id, otherID = "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := trust.NewAuthority("00000000-0000-4000-8000-000000000000", time.Now())
	check(err)
	// issue returns a new key's credentials and lineage. predecessor may be nil.
	issue := func(id string, predecessor *trust.Credentials) (*trust.Credentials, trust.Lineage) {
		key, err := trust.NewKey()
		check(err)
		cert, err := ca.Issue(id, &key.PublicKey, time.Now())
		check(err)
		creds, err := trust.NewCredentials(cert, key, trust.EncodeBundle([][]byte{ca.Certificate()}))
		check(err)
		if predecessor == nil {
			return creds, nil
		}
		lineage, err := predecessor.Endorse(nil, cert)
		check(err)
		return creds, lineage
	}
	sign := func(c *trust.Credentials, l trust.Lineage) *trust.Notice {
		n, err := c.SignNotice(l, "test", []byte("text"))
		check(err)
		return n
	}
	own, _ := issue(id, nil)
	next, lineage := issue(id, own)
	for notice, want := range map[*trust.Notice]bool{sign(own, nil): false, sign(next, lineage): true} {
		if superseded, err := own.VerifyNotice("test", notice); err != nil || superseded != want {
			t.Errorf("got %v, %v; want %v", superseded, err, want)
		}
	}
	byCA, altered := sign(issue(id, nil)), sign(own, nil)
	altered.Text = []byte("other")
	forged := map[string]*trust.Notice{
		"none": nil, "empty": {}, "malformed": {Lineage: trust.Lineage{{1}}}, "altered": altered,
		"another key from the CA": byCA,
		"a borrowed lineage":      {Text: byCA.Text, Signature: byCA.Signature, Lineage: lineage},
		"an extended lineage":     {Text: byCA.Text, Signature: byCA.Signature, Lineage: append(byCA.Lineage[:1:1], lineage[1:]...)},
		"a recovered node":        sign(issue(otherID, own)),
	}
	for name, notice := range forged {
		if _, err := own.VerifyNotice("test", notice); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
	if _, err := own.VerifyNotice("other", sign(own, nil)); err == nil {
		t.Error("another purpose is accepted")
	}
	if _, err := next.VerifyNotice("test", sign(own, nil)); err == nil {
		t.Error("a replaced key is accepted")
	}

	// A restored copy of the node has replaced the key own with another one than next.
	restored, stored := issue(id, own)
	for name, notice := range map[string]*trust.Notice{
		"the current key": sign(restored, stored), "an earlier key": sign(own, nil), "its other successor": sign(next, lineage),
	} {
		if err := restored.VerifyRelatedNotice(stored, "test", notice); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, notice := range forged {
		if restored.VerifyRelatedNotice(stored, "test", notice) == nil {
			t.Errorf("%s is accepted as related", name)
		}
	}
	recovered, stored := issue(otherID, own)
	if recovered.VerifyRelatedNotice(stored, "test", forged["a recovered node"]) == nil {
		t.Error("a key from before a recovery is accepted")
	}
}
