package pkcs11agent

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"math"
	"math/big"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
)

// These are p11-kit's numbers of functions.
const callOpenSession, callGetAttributeValue, callFindInit, callFind, callDecryptInit, callSignInit, callSign = 10, 24, 26, 27, 33, 42, 43

var rsaKey = sync.OnceValue(func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) })

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newECKey(curve elliptic.Curve) *ecdsa.PrivateKey {
	return must(ecdsa.GenerateKey(curve, rand.Reader))
}

// tokenOf gives the private keys the handles 1, 3 and so on.
func tokenOf(t testing.TB, signers ...crypto.Signer) *Token {
	token := new(Token)
	for i, s := range signers {
		if err := token.AddKey(string(rune('a'+i)), string(rune('A'+i)), s); err != nil {
			t.Fatal(err)
		}
	}
	return token
}

// A client has opened the session 1.
type client struct {
	*testing.T
	conn net.Conn
}

func connect(t *testing.T, token *Token) client {
	conn, served := net.Pipe()
	t.Cleanup(func() { conn.Close() })
	go token.Serve(served, slog.New(slog.DiscardHandler))
	version := []byte{2}
	must(conn.Write(version))
	if must(conn.Read(version)); version[0] != 0 {
		t.Fatalf("the agent offers version %d", version[0])
	}
	c := client{t, conn}
	c.want(ckrOK, callOpenSession, values(nil).ulongs(0, 4))
	return c
}

func request(number, function uint32, arguments values) []byte {
	body := append(values(nil).uint32(function).bytes([]byte(functions[function].request)), arguments...)
	return append(values(nil).uint32(number).uint32(0).uint32(uint32(len(body))), body...)
}

func (c client) receive() (number uint32, code uint64, results *reader) {
	number, body, err := readRequest(c.conn)
	if err != nil {
		c.Fatal(err)
	}
	results = &reader{rest: body}
	function := results.uint32()
	if results.bytes(); function == 0 {
		code = results.ulong()
	}
	return number, code, results
}

func (c client) want(code uint64, function uint32, arguments values) *reader {
	c.Helper()
	must(c.conn.Write(request(1, function, arguments)))
	_, got, results := c.receive()
	if got != code {
		c.Fatalf("function %d returned %#x, want %#x", function, got, code)
	}
	return results
}

func initArguments(mechanism uint32, parameters values, key uint64) values {
	return append(values(nil).ulongs(1).uint32(mechanism), parameters...).ulongs(key)
}

func signArguments(data []byte, room uint32) values {
	return append(values(nil).ulongs(1), withContent).bytes(data).uint32(room)
}

func (c client) sign(mechanism uint32, parameters values, key uint64, data []byte) []byte {
	c.Helper()
	c.want(ckrOK, callSignInit, initArguments(mechanism, parameters, key))
	size := c.want(ckrOK, callSign, signArguments(data, 0))
	if size.bool() {
		c.Fatal("asking for the size has made a signature")
	}
	signature := c.want(ckrOK, callSign, signArguments(data, size.uint32()))
	signature.bool()
	return signature.bytes()
}

func TestRSA(t *testing.T) {
	c, public := connect(t, tokenOf(t, rsaKey())), &rsaKey().PublicKey
	for _, h := range hashes {
		digest := bytes.Repeat([]byte{7}, h.Size())
		for _, none := range []values{nil, values(nil).uint32(math.MaxUint32)} {
			signature := c.sign(ckmRSAPKCS, none, 1, append([]byte(h.digestInfo), digest...))
			if rsa.VerifyPKCS1v15(public, h.Hash, digest, signature) != nil || rsa.VerifyPKCS1v15(public, 0, append([]byte(h.digestInfo), digest...), signature) != nil {
				t.Errorf("the signature with %v is invalid", h.Hash)
			}
		}
		for _, announcement := range []values{nil, {1}} {
			signature := c.sign(ckmRSAPKCSPSS, announcement.ulongs(h.mechanism, h.maskFunction, uint64(h.Size())), 1, digest)
			if err := rsa.VerifyPSS(public, h.Hash, digest, signature, &rsa.PSSOptions{SaltLength: h.Size()}); err != nil {
				t.Errorf("PSS with %v: %v", h.Hash, err)
			}
		}
	}
}

func TestECDSAWithEveryHash(t *testing.T) {
	for curve, half := range map[elliptic.Curve]int{elliptic.P256(): 32, elliptic.P384(): 48, elliptic.P521(): 66} {
		key := newECKey(curve)
		c := connect(t, tokenOf(t, key))
		for _, size := range []int{32, 48, 64} {
			digest := []byte(strings.Repeat(rand.Text(), 3)[:size])
			got := c.sign(ckmECDSA, nil, 1, digest)
			if len(got) != 2*half || !ecdsa.Verify(&key.PublicKey, digest, new(big.Int).SetBytes(got[:half]), new(big.Int).SetBytes(got[half:])) {
				t.Errorf("%s with %d bytes: the signature is invalid", curve.Params().Name, size)
			}
		}
	}
}

func TestRefusalsKeepTheConnection(t *testing.T) {
	c, digest := connect(t, tokenOf(t, rsaKey(), newECKey(elliptic.P256()))), make([]byte, 32)
	pss := func(numbers ...uint64) values { return values(nil).ulongs(numbers...) }
	for _, parameters := range []values{nil, pss(ckmSHA256, ckgMGF1SHA256, 20), pss(ckmSHA256, ckgMGF1SHA512, 32), pss(0x220, 1, 20)} {
		c.want(ckrMechanismParamInvalid, callSignInit, initArguments(ckmRSAPKCSPSS, parameters, 1))
	}
	c.want(ckrKeyTypeInconsistent, callSignInit, initArguments(ckmECDSA, nil, 1))
	c.want(ckrKeyTypeInconsistent, callSignInit, initArguments(ckmRSAPKCS, nil, 3))
	c.want(ckrMechanismInvalid, callSignInit, initArguments(ckmRSAX509, nil, 1)) // it would also decrypt
	c.want(ckrMechanismInvalid, callSignInit, initArguments(0x40, nil, 1))
	for _, handle := range []uint64{0, 2, 5} {
		c.want(ckrKeyHandleInvalid, callSignInit, initArguments(ckmRSAPKCS, nil, handle))
	}
	for _, start := range []values{initArguments(ckmRSAPKCS, nil, 1), initArguments(ckmECDSA, nil, 3), initArguments(ckmRSAPKCSPSS, pss(ckmSHA256, ckgMGF1SHA256, 32), 1)} {
		c.want(ckrOK, callSignInit, start)
		c.want(ckrDataLenRange, callSign, signArguments(digest[:20], 512))
		c.want(ckrOperationNotInitialized, callSign, signArguments(digest, 512))
	}
	c.want(ckrFunctionNotSupported, callDecryptInit, nil)
	c.want(ckrArgumentsBad, callSign, values{0})
	attributeCount := func(n uint32) values { return append(values(nil).ulongs(1, 1).uint32(n), make([]byte, 8*n)...) }
	c.want(ckrOK, callGetAttributeValue, attributeCount(maxAttributes))
	c.want(ckrArgumentsBad, callGetAttributeValue, attributeCount(maxAttributes+1))
	c.want(ckrFunctionFailed, callGetAttributeValue, attributeCount(1).uint32(0)) // a nested template
	c.want(ckrSessionHandleInvalid, callFind, values(nil).ulongs(2).uint32(1))
	c.want(ckrDataLenRange, callSign, signArguments(make([]byte, maxMessage), 512))
	for range maxSessions - 1 {
		c.want(ckrOK, callOpenSession, values(nil).ulongs(0, 4))
	}
	c.want(ckrSessionCount, callOpenSession, values(nil).ulongs(0, 4))
	c.sign(ckmECDSA, nil, 3, digest)
}

// A stalledSigner fails once its channel is closed.
type stalledSigner struct {
	crypto.Signer
	end chan struct{}
}

func (s stalledSigner) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	<-s.end
	return nil, errors.New("the key is disabled")
}

func TestSlowSignatureDelaysNoOther(t *testing.T) {
	stalled := stalledSigner{newECKey(elliptic.P256()), make(chan struct{})}
	c, digest := connect(t, tokenOf(t, stalled, newECKey(elliptic.P256()))), make([]byte, 32)
	c.want(ckrOK, callSignInit, initArguments(ckmECDSA, nil, 1))
	must(c.conn.Write(request(77, callSign, signArguments(digest, 64))))
	c.sign(ckmECDSA, nil, 3, digest)
	close(stalled.end)
	if number, code, _ := c.receive(); number != 77 || code != ckrFunctionFailed {
		t.Errorf("request %d returned %#x", number, code)
	}
	c.sign(ckmECDSA, nil, 3, digest)
}

func certificateOf(name, issuer string, key crypto.Signer) *x509.Certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
	return must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, template, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, key.Public(), key))))
}

func searchArguments(template attributes) values {
	v := values(nil).ulongs(1).uint32(uint32(len(template)))
	for kind, a := range template {
		v = append(append(v.uint32(kind), 1).uint32(uint32(a.size)), a.encoded...)
	}
	return v
}

func TestObjects(t *testing.T) {
	first, second := newECKey(elliptic.P256()), newECKey(elliptic.P256())
	token, issuer := tokenOf(t, first, second), certificateOf("CA", "CA", newECKey(elliptic.P256()))
	if err := errors.Join(token.AddChain([]*x509.Certificate{issuer, certificateOf("b", "CA", second)}), token.AddChain([]*x509.Certificate{certificateOf("a", "CA", first), issuer})); err != nil {
		t.Fatal(err)
	}
	for want, certificate := range map[string]*x509.Certificate{"no certificate for any": issuer, "two certificates": certificateOf("renewed", "CA", first)} {
		if err := token.AddChain([]*x509.Certificate{certificate}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := tokenOf(t, first).AddChain([]*x509.Certificate{certificateOf("a", "other", first), issuer}); err == nil || !strings.Contains(err.Error(), "CN=CA") {
		t.Errorf("a certificate that has issued none of the others: %v", err)
	}
	for _, search := range []struct {
		template attributes
		want     []uint64
	}{
		{nil, []uint64{1, 2, 3, 4, 5, 6, 7}},
		{attributes{ckaID: byteArray([]byte("B"))}, []uint64{3, 4, 6}},
		{attributes{ckaClass: ulong(ckoPrivateKey), ckaLabel: byteArray([]byte("a"))}, []uint64{1}},
		{attributes{ckaSubject: byteArray(issuer.RawSubject)}, []uint64{5}},
		{attributes{ckaLabel: byteArray([]byte("ab"))}, nil},
		{attributes{ckaClass: ulong(ckoPrivateKey), 0x40000600: ulong(1)}, nil},
	} {
		c := connect(t, token) // handles are the same on every connection
		c.want(ckrOK, callFindInit, searchArguments(search.template))
		var got []uint64
		for range 8 {
			if page := c.want(ckrOK, callFind, values(nil).ulongs(1).uint32(1)); page.bool() && page.uint32() == 1 {
				got = append(got, page.ulong())
			}
		}
		if !slices.Equal(got, search.want) {
			t.Errorf("%v: found %v, want %v", search.template, got, search.want)
		}
	}
	c := connect(t, token)
	got := c.want(ckrOK, callGetAttributeValue, values(nil).ulongs(1, 1).uint32(2).uint32(ckaLabel).uint32(9).uint32(ckaValue).uint32(99))
	want := append(append(values(nil).uint32(2).uint32(ckaLabel), 1).uint32(1).bytes([]byte("a")).uint32(ckaValue), 0).ulongs(ckrAttributeTypeInvalid)
	if !bytes.Equal(got.rest, want) {
		t.Errorf("a private key's label and value are %x, want %x", got.rest, want)
	}
}

// FuzzServe requires one response to each complete request.
func FuzzServe(f *testing.F) {
	open := request(1, callOpenSession, values(nil).ulongs(0, 4))
	for function := range functions {
		f.Add(slices.Concat(open, request(2, function, values(nil).ulongs(1, 1).uint32(1).uint32(ckaID).uint32(9))))
	}
	f.Add(slices.Concat(open, request(2, callFindInit, searchArguments(attributes{ckaClass: ulong(ckoPrivateKey)})), request(3, callFind, values(nil).ulongs(1).uint32(9))))
	f.Add(slices.Concat(open, request(2, callSignInit, initArguments(ckmECDSA, nil, 3)), request(3, callSign, signArguments(make([]byte, 32), 64))))
	f.Add(slices.Concat(open, request(2, callSignInit, initArguments(ckmRSAPKCSPSS, values{1}.ulongs(ckmSHA256, ckgMGF1SHA256, 32), 1))))
	token := tokenOf(f, rsaKey(), newECKey(elliptic.P256()))
	numbers := func(in io.Reader) (all []uint32) {
		for {
			number, _, err := readRequest(in)
			if err != nil {
				return slices.Sorted(slices.Values(all))
			}
			all = append(all, number)
		}
	}
	f.Fuzz(func(t *testing.T, requests []byte) {
		var out bytes.Buffer
		token.Serve(struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(append([]byte{0}, requests...)), &out}, slog.New(slog.DiscardHandler))
		out.Next(1)
		if got, want := numbers(&out), numbers(bytes.NewReader(requests)); !slices.Equal(got, want) {
			t.Errorf("the requests %v got the responses %v", want, got)
		}
	})
}
