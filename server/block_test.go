package server_test

import (
	"crypto/sha256"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const blockedIssuer = "https://id.invalid"

// sessionOf returns a function that reports whether a node accepts a subject's session.
func (o *outage) sessionOf(subject string) func(node int) bool {
	role := fsm.Identity{
		ID: service.NewUniqueID("AROA"), Kind: fsm.KindRole, Account: testkit.Account, Name: subject, Path: "/",
		MaxSession: 3600, Trust: sha256.Sum256([]byte("{}")),
	}
	o.Apply(fsm.CreateIdentity{Identity: role, Texts: []string{"{}"}})
	token := service.Token{
		Type: awstypes.PrincipalAssumedRole, Account: role.Account, Subject: role.ID, Name: "desk",
		Issued: time.Now().UnixMilli(), Expires: time.Now().Add(time.Hour).UnixMilli(),
		Person: &awstypes.Person{Account: role.Account, Issuer: blockedIssuer, Subject: subject},
	}
	token.AccessKeyID, token.Secret = service.NewAccessKey("ASIA")
	sealed, err := token.Seal(o.node().Keyring())
	check(o.t, err)
	return func(node int) bool {
		session, err := o.Nodes[node].Service.Open(o.t.Context())
		if err != nil {
			return false
		}
		_, _, ok := session.Secret(token.AccessKeyID, sealed)
		return ok
	}
}

func (o *outage) block(subject string) {
	_, refusal := o.DoIn(o.other(), testkit.Root, "kmsd", "BlockSubject", obj{"issuer": blockedIssuer, "subject": subject, "force": true})
	if refusal != nil {
		o.t.Fatal(refusal)
	}
}

func TestNoNodeAcceptsABlockedSubject(t *testing.T) {
	runOutage(t, 0, func(o *outage) {
		accepts := o.sessionOf("ada")
		if !accepts(0) || !accepts(1) || !accepts(2) {
			o.t.Fatal("the session is refused before the block")
		}
		o.cut()
		o.block("ada")
		if accepts(o.alone) || accepts(0) || accepts(1) || accepts(2) {
			o.t.Error("a node still accepts the session")
		}
	})
}

func TestStaleReadsKeepEarlierBlocks(t *testing.T) {
	runOutage(t, time.Hour, func(o *outage) {
		acceptsAda := o.sessionOf("ada")
		acceptsBob := o.sessionOf("bob")
		o.block("ada")
		o.cut()
		o.restart()
		o.after(time.Minute, true)
		if acceptsAda(o.alone) || !acceptsBob(o.alone) {
			o.t.Error("the node does not refuse exactly the blocked subject")
		}
	})
}
