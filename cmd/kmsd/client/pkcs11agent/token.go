package pkcs11agent

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
)

// A Token has fixed objects. An object's handle is its position plus one, and so the same on every connection.
// Once it is served, it must not be changed, and is safe for concurrent use.
type Token struct {
	objects []object
	keys    []*key
}

type object struct {
	attributes attributes
	key        *key // nil unless this is a private key
}

type key struct {
	label, id   string
	signer      crypto.Signer
	certificate *x509.Certificate
}

// AddKey adds the private and the public key of an RSA or ECDSA signer.
func (t *Token) AddKey(label, id string, signer crypto.Signer) error {
	if i := slices.IndexFunc(t.keys, func(k *key) bool { return k.id == id }); i >= 0 {
		return fmt.Errorf("%q and %q are the same key: name it only once", t.keys[i].label, label)
	}
	shared, err := publicAttributes(signer.Public())
	if err != nil {
		return fmt.Errorf("%q: %w", label, err)
	}
	k := &key{label: label, id: id, signer: signer}
	private := commonAttributes(ckoPrivateKey, label, id)
	private.setFlags(true, ckaSign, ckaSensitive)
	private.setFlags(false, ckaDecrypt, ckaUnwrap, ckaSignRecover, ckaDerive, ckaExtractable, ckaAlwaysAuthenticate)
	public := commonAttributes(ckoPublicKey, label, id)
	public.setFlags(false, ckaEncrypt, ckaWrap, ckaVerify, ckaVerifyRecover, ckaDerive, ckaTrusted)
	maps.Copy(private, shared)
	maps.Copy(public, shared)
	t.keys, t.objects = append(t.keys, k), append(t.objects, object{private, k}, object{public, nil})
	return nil
}

// AddChain adds a key's certificate and its issuers' certificates, in any order.
func (t *Token) AddChain(chain []*x509.Certificate) error {
	if !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return t.keyOf(c) != nil }) {
		return errors.New("it has no certificate for any of the keys: add the key with --key")
	}
	for _, c := range chain {
		if slices.ContainsFunc(t.objects, func(o object) bool { return o.attributes[ckaValue].equal(byteArray(c.Raw)) }) {
			continue
		}
		isIssued := func(other *x509.Certificate) bool { return other != c && bytes.Equal(other.RawIssuer, c.RawSubject) }
		if t.keyOf(c) == nil && !slices.ContainsFunc(chain, isIssued) {
			return fmt.Errorf("the certificate %q is for none of the keys, and has issued none of the others: remove it", c.Subject)
		}
		digest := sha256.Sum256(c.Raw)
		label, id := c.Subject.String(), string(digest[:])
		if k := t.keyOf(c); k != nil {
			if k.certificate != nil {
				return fmt.Errorf("the key %q has two certificates, and programs could choose either: remove one", k.label)
			}
			k.certificate, label, id = c, k.label, k.id // programs pair them by the ID
		}
		t.objects = append(t.objects, object{certificateAttributes(c, label, id), nil})
	}
	return nil
}

func (t *Token) keyOf(c *x509.Certificate) *key {
	for _, k := range t.keys {
		if k.signer.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(c.PublicKey) {
			return k
		}
	}
	return nil
}

// object returns the zero value for an unknown handle.
func (t *Token) object(handle uint64) object {
	if handle == 0 || handle > uint64(len(t.objects)) {
		return object{}
	}
	return t.objects[handle-1]
}

func commonAttributes(class uint64, label, id string) attributes {
	a := attributes{ckaClass: ulong(class), ckaLabel: byteArray([]byte(label)), ckaID: byteArray([]byte(id))}
	a.setFlags(true, ckaToken)
	a.setFlags(false, ckaPrivate, ckaModifiable)
	return a
}

func publicAttributes(public crypto.PublicKey) (attributes, error) {
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return nil, err
	}
	switch public := public.(type) {
	case *rsa.PublicKey:
		return attributes{
			ckaKeyType: ulong(ckkRSA), ckaPublicKeyInfo: byteArray(der), ckaModulusBits: ulong(uint64(public.N.BitLen())),
			ckaModulus: byteArray(public.N.Bytes()), ckaPublicExponent: byteArray(big.NewInt(int64(public.E)).Bytes()),
		}, nil
	case *ecdsa.PublicKey:
		var info struct {
			Algorithm pkix.AlgorithmIdentifier
			Point     asn1.BitString
		}
		if _, err := asn1.Unmarshal(der, &info); err != nil {
			return nil, err
		}
		point, err := asn1.Marshal(info.Point.Bytes)
		return attributes{
			ckaKeyType: ulong(ckkEC), ckaPublicKeyInfo: byteArray(der),
			ckaECParams: byteArray(info.Algorithm.Parameters.FullBytes), ckaECPoint: byteArray(point),
		}, err
	}
	return nil, errors.New("the agent serves only RSA and ECDSA keys")
}

func certificateAttributes(c *x509.Certificate, label, id string) attributes {
	serial, _ := asn1.Marshal(c.SerialNumber) // every number can be encoded
	a := commonAttributes(ckoCertificate, label, id)
	a.setFlags(false, ckaTrusted)
	maps.Copy(a, attributes{
		ckaCertificateType: ulong(ckcX509), ckaCertificateCategory: ulong(0), ckaValue: byteArray(c.Raw),
		ckaSubject: byteArray(c.RawSubject), ckaIssuer: byteArray(c.RawIssuer), ckaSerialNumber: byteArray(serial),
	})
	return a
}
