package pod

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/crypto/seal"
)

func secretWith(key []byte) *object { return &object{Data: map[string]any{itemSealKey: key}} }

// secretAccidents has the ways to lose the Secret, by what the pod then says.
var secretAccidents = map[string]func(*namespace){
	"Secret kmsd-seal does not exist":    func(n *namespace) { delete(n.objects, "kmsd-seal") },
	"Secret kmsd-seal must have an item": func(n *namespace) { n.objects["kmsd-seal"] = new(object) },
	"seal.key of 32 bytes":               func(n *namespace) { n.objects["kmsd-seal"] = secretWith(make([]byte, 33)) },
	"Secret kmsd-seal does not open":     func(n *namespace) { n.objects["kmsd-seal"] = secretWith(make([]byte, 32)) },
	"read the Secret kmsd-seal":          func(n *namespace) { n.objects["kmsd-seal"] = &object{status: http.StatusForbidden} },
}

func (n *namespace) keyCopy() []byte {
	key, err := os.ReadFile(n.pods[0].keyFile())
	check(n.t, err)
	return key
}

func TestLostSecretIsNoticedUntilItIsBack(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	key, m := n.keyCopy(), n.pods[0].Member()
	failNext := func() { n.failAt = n.requests + 1 }
	for says, lose := range secretAccidents {
		n.change(failNext)
		check(t, m.CheckSealSecret(t.Context()))

		n.change(func() { lose(n) })
		for range 2 { // the second time, the API server fails
			err := m.CheckSealSecret(t.Context())
			if err == nil || !strings.Contains(err.Error(), says) {
				t.Fatalf("got %v, want %q", err, says)
			}
			if text := err.Error(); strings.Contains(text, hex.EncodeToString(key[:8])) || strings.Contains(text, base64.StdEncoding.EncodeToString(key[:9])) {
				t.Errorf("the error has the key: %v", err)
			}
			n.change(failNext)
		}
		if !bytes.Equal(n.keyCopy(), key) {
			t.Fatalf("%s: the check has changed the pod's copy", says)
		}

		n.change(func() { n.objects["kmsd-seal"], n.failAt = secretWith(key), 0 })
		check(t, m.CheckSealSecret(t.Context()))
	}
}

func TestStartWithoutTheSecret(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	key := n.keyCopy()
	for says, lose := range secretAccidents {
		n.change(func() { lose(n) })
		n.wantStarts(0) // a new container in the same pod
		if !bytes.Equal(n.keyCopy(), key) {
			t.Fatalf("%s: the pod's copy was overwritten", says)
		}

		check(t, os.Remove(n.pods[0].keyFile())) // a new pod
		n.wantWaits(0, says)
		n.change(func() { n.objects["kmsd-seal"] = secretWith(key) })
		n.wantStarts(0)
	}
}

func TestSpareSealStartsAPodWithoutTheSecret(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	p := n.pods[0]
	_, err := seal.CreateFile(p.keyFile() + ".spare")
	check(t, err)
	p.node.SealSpare = fileSeal + p.keyFile() + ".spare"
	n.wantStarts(0)
	check(t, os.Remove(p.keyFile()))
	for _, lose := range secretAccidents {
		n.change(func() { lose(n) })
		n.wantStarts(0)
	}
}

func TestOtherDamageIsNotBlamedOnTheSecret(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	p := n.pods[0]
	check(t, os.Remove(p.keyFile()))
	check(t, os.Remove(p.volume.data+"/seal/current"))
	n.wantStarts(0)
	check(t, p.Member().CheckSealSecret(t.Context()))
}

func TestSupersededPodHasItsKey(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.wantStarts(0)
	check(t, os.Remove(n.pods[0].keyFile()))
	n.change(func() { n.objects["kmsd-cluster"].Data["generation"] = "another" })
	n.wantWaits(0, "kmsd backup compare")
	n.keyCopy()
}
