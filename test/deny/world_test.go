package deny_test

import (
	"crypto/sha256"
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

type obj = testkit.JSON

// A world has a user and a role that may do everything that is not denied, and a key.
type world struct {
	*testkit.Solo
	t           *testing.T
	vars        map[string]string
	user, role  *fsm.Identity
	caller      testkit.Caller
	issuer      *fakeissuer.Issuer
	fingerprint [32]byte // of the KMIP client
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func encode(v any) string { return string(must(json.Marshal(v))) }

func policy(statements ...obj) string {
	return encode(obj{"Version": "2012-10-17", "Statement": statements})
}

var allowAll = obj{"Effect": "Allow", "Action": "*", "Resource": "*"}

func with(base, more obj) obj {
	out := maps.Clone(base)
	maps.Copy(out, more)
	return out
}

func newWorld(t *testing.T) *world {
	w := &world{Solo: testkit.Start(t), t: t}
	ca := fsm.AuthorityKey{Cert: []byte("certificate"), SealedKey: []byte("sealed")}
	api := fsm.AuthorityKey{Cert: []byte("api"), SealedKey: ca.SealedKey}
	w.Apply(t, fsm.SetAuthority{Authority: fsm.Authority{Current: ca, API: api, Trusted: [][]byte{ca.Cert}}})
	w.user = w.NewIdentity(t, fsm.KindUser, testkit.Account, "caller", policy(allowAll))
	w.role = w.NewIdentity(t, fsm.KindRole, testkit.Account, "app", policy(allowAll))
	w.caller = w.NewUserKey(t, w.user)
	trust := policy(obj{"Effect": "Allow", "Action": "sts:*", "Principal": obj{"AWS": testkit.Account, "Service": "kmip.amazonaws.com"}})
	w.SetTrust(t, w.role.ID, trust)
	w.Change(t, w.role.ID, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "id", Value: "app"}} })
	key := w.Call(t, testkit.Root, "CreateKey", `{"Tags":[{"TagKey":"id","TagValue":"key"}]}`)
	w.vars = map[string]string{
		"here": testkit.Region + ":" + testkit.Account, "member": testkit.OtherMemberID,
		"cluster": "arn:aws:kmsd::" + testkit.Account + ":cluster/" + testkit.ClusterID,
		"caller":  w.user.ARN(), "app": w.role.ARN(), "trust": trust,
		"key": w.member(string(key.Raw), "Arn"), "keyPolicy": encode(iam.DefaultKeyPolicy(testkit.Account)),
	}
	return w
}

// member returns the first text with a name in JSON or XML.
func (w *world) member(response, name string) string {
	found := regexp.MustCompile(`["<]` + name + `(?:":"|>)([^"<]*)`).FindStringSubmatch(response)
	if found == nil {
		w.t.Fatalf("there is no %s in %s", name, response)
	}
	return found[1]
}

// call makes a call under a Deny. It returns the response or the error.
func (w *world) call(r row, deny obj) (out string, ok bool) {
	who := w.prepare(r, deny)
	if r.service == "kmip" {
		return w.callKMIP(r.op)
	}
	return w.result(w.send(r, who))
}

// prepare returns a row's caller, and puts a Deny into the policy that governs it.
func (w *world) prepare(r row, deny obj) testkit.Caller {
	w.Advance(time.Second) // for the fixed rate limits
	deny = with(obj{"Effect": "Deny", "Resource": "*"}, deny)
	who := w.caller
	switch {
	case r.service == "kmip":
		w.restrict(w.role, deny)
	case r.service == "kms-xks-proxy":
		who = testkit.Caller{AccessKey: w.vars["storeKey"], ExternalKey: path.Base(w.vars["key"])}
		text := policy(with(allowAll, obj{"Principal": obj{"AWS": testkit.Account}}), with(deny, obj{"Principal": "*"}))
		w.Apply(w.t, fsm.PutKeyPolicy{Account: testkit.Account, Region: testkit.Region, KeyID: who.ExternalKey, Policy: text})
	case strings.HasPrefix(r.op, "AssumeRoleWith"):
		delete(deny, "Resource")
		deny["Principal"] = obj{"Federated": w.vars["provider"]}
		w.SetTrust(w.t, w.role.ID, policy(obj{"Effect": "Allow", "Action": "sts:*", "Principal": deny["Principal"]}, deny))
	case r.op == "GetScopedCredentials":
		w.restrict(w.role, deny)
		who = w.Session(w.t, w.role)
	default:
		w.restrict(w.user, deny)
	}
	return who
}

func (w *world) send(r row, who testkit.Caller) testkit.Answer {
	if r.service != "iam" && r.service != "sts" {
		r.body = "{" + r.body + "}"
	}
	switch reason := r.needs[0].exempt["all"]; {
	case strings.HasPrefix(r.op, "AssumeRoleWith"):
		return w.CallUnsigned(w.t, r.op, r.body)
	case reason == "socket":
		return w.Local(w.t, 0, r.op, r.body)
	case reason == "root":
		who = testkit.Root
	}
	return w.Raw(w.t, who.In(r.region), r.service, r.op, r.body)
}

func (w *world) restrict(identity *fsm.Identity, deny obj) {
	stored, _ := w.Machine.View().Identity(identity.ID)
	next, text := *stored, policy(allowAll, deny)
	next.ModIndex, next.Inline = 0, slices.Clone(next.Inline)
	next.Inline[0].Hash = sha256.Sum256([]byte(text))
	w.Apply(w.t, fsm.SetIdentity{Identity: next, Texts: []string{text}})
}

func (w *world) result(a testkit.Answer) (out string, ok bool) {
	if a.Err != nil {
		w.t.Fatal(a.Err)
	}
	if a.Refusal != nil {
		return a.Refusal.Code + ": " + a.Refusal.Message, false
	}
	return string(a.Raw), true
}
