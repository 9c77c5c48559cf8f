package pkcs11agent

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"encoding/asn1"
	"errors"
	"math"
	"math/big"
	"slices"
)

// A hash is one that KMS signs with.
type hash struct {
	crypto.Hash
	mechanism, maskFunction uint64
	// digestInfo precedes the digest in PKCS #1 v1.5 (RFC 8017, section 9.2).
	digestInfo string
}

var hashes = []hash{
	{crypto.SHA256, ckmSHA256, ckgMGF1SHA256, "\x30\x31\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01\x05\x00\x04\x20"},
	{crypto.SHA384, ckmSHA384, ckgMGF1SHA384, "\x30\x41\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x02\x05\x00\x04\x30"},
	{crypto.SHA512, ckmSHA512, ckgMGF1SHA512, "\x30\x51\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x03\x05\x00\x04\x40"},
}

var errDigest = errors.New("the data is not a digest of SHA-256, SHA-384 or SHA-512, which are all that KMS signs")

// A signing is an operation that signInit has begun.
type signing struct {
	*key
	// size is that of the signature, in bytes.
	size int
	// prepare turns the program's data into the signer's arguments.
	prepare func(data []byte) (digest []byte, opts crypto.SignerOpts, err error)
}

// pssParameterSize covers the hash, the mask generation function and the salt's length.
const pssParameterSize = 24

// signInit finds the key and the parameters from the end of the request. What precedes them differs by
// release, under the same version: a null array up to 0.25.5, and later nothing, or a byte that announces parameters.
func signInit(c *connection, s *session, in *reader) response {
	s.signing = nil
	mechanism, parameters := in.uint32(), in.take(len(in.rest)-8)
	k := c.object(in.ulong()).key
	switch {
	case mechanism == math.MaxUint32: // the program cancels the operation
		return success(nil)
	case k == nil:
		return failure(ckrKeyHandleInvalid)
	case mechanism == ckmRSAX509:
		return c.refuse(ckrMechanismInvalid, "KMS has no RSA without padding. OpenSSL tries it after any failure with PSS: see the previous line", "key", k.label)
	case mechanisms[uint64(mechanism)] == nil:
		return c.refuse(ckrMechanismInvalid, "the mechanism must be CKM_RSA_PKCS, CKM_RSA_PKCS_PSS or CKM_ECDSA", "mechanism", mechanism)
	}
	rsaKey, isRSA := k.signer.Public().(*rsa.PublicKey)
	switch {
	case isRSA == (mechanism == ckmECDSA):
		return c.refuse(ckrKeyTypeInconsistent, "the mechanism is for another type of key", "key", k.label)
	case mechanism == ckmECDSA:
		size := (k.signer.Public().(*ecdsa.PublicKey).Params().BitSize + 7) / 8
		s.signing = &signing{k, 2 * size, prepareECDSA(size)}
	case mechanism == ckmRSAPKCS:
		s.signing = &signing{k, rsaKey.Size(), preparePKCS1}
	default:
		p := reader{rest: parameters[max(0, len(parameters)-pssParameterSize):]}
		digest, mask, salt := p.ulong(), p.ulong(), p.ulong()
		i := slices.IndexFunc(hashes, func(h hash) bool { return h.mechanism == digest && h.maskFunction == mask && uint64(h.Size()) == salt })
		if i < 0 {
			return c.refuse(ckrMechanismParamInvalid, "PSS needs SHA-256, SHA-384 or SHA-512, the same hash for MGF1, and a salt as long as "+
				"the digest: in OpenSSL, rsa_pss_saltlen:digest", "key", k.label, "salt", salt)
		}
		s.signing = &signing{k, rsaKey.Size(), preparePSS(hashes[i].Hash)}
	}
	return success(nil)
}

func preparePKCS1(data []byte) ([]byte, crypto.SignerOpts, error) {
	for _, h := range hashes {
		if digest, ok := bytes.CutPrefix(data, []byte(h.digestInfo)); ok && len(digest) == h.Size() {
			return digest, h.Hash, nil
		}
	}
	return nil, nil, errDigest
}

func preparePSS(h crypto.Hash) func([]byte) ([]byte, crypto.SignerOpts, error) {
	return func(data []byte) ([]byte, crypto.SignerOpts, error) {
		if len(data) != h.Size() {
			return nil, nil, errors.New("the data is not a digest of the mechanism's hash")
		}
		return data, &rsa.PSSOptions{Hash: h, SaltLength: h.Size()}, nil
	}
}

// prepareECDSA fits a digest to the only hash that KMS accepts for a curve of some bytes. That changes nothing in
// the result: ECDSA itself cuts a longer digest, and takes it as a number (FIPS 186-5, section 6.4.1).
func prepareECDSA(curveSize int) func([]byte) ([]byte, crypto.SignerOpts, error) {
	ofSize := func(size int) int { return slices.IndexFunc(hashes, func(h hash) bool { return h.Size() == size }) }
	h := hashes[ofSize(min(curveSize, crypto.SHA512.Size()))].Hash
	return func(data []byte) ([]byte, crypto.SignerOpts, error) {
		if ofSize(len(data)) < 0 {
			return nil, nil, errDigest
		}
		data = data[:min(len(data), h.Size())]
		return append(make([]byte, h.Size()-len(data)), data...), h, nil
	}
}

func sign(c *connection, s *session, in *reader) response {
	op := s.signing
	if op == nil {
		return failure(ckrOperationNotInitialized)
	}
	var data []byte
	if in.bool() {
		data = in.bytes()
	} else {
		in.uint32() // the length of a null array
	}
	if room := in.length(); room < op.size { // the operation continues, and nothing is signed yet
		return success(values{sizeOnly}.uint32(uint32(op.size)))
	}
	s.signing = nil
	digest, opts, err := op.prepare(data)
	if err != nil {
		return c.refuse(ckrDataLenRange, err.Error(), "key", op.label)
	}
	return response{later: func() response {
		signature, err := op.sign(digest, opts)
		if err != nil {
			c.log.Error("cannot sign", "key", op.label, "err", err)
			return failure(ckrFunctionFailed) // after CKR_DEVICE_ERROR, programs may give up the token
		}
		return success(values{withContent}.bytes(signature))
	}}
}

// sign returns an ECDSA signature as its two numbers, each padded to the curve's size.
func (op *signing) sign(digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	signature, err := op.signer.Sign(rand.Reader, digest, opts)
	if _, isRSA := op.signer.Public().(*rsa.PublicKey); isRSA || err != nil {
		return signature, err
	}
	var numbers struct{ R, S *big.Int }
	half := op.size / 2
	if _, err := asn1.Unmarshal(signature, &numbers); err != nil || max(numbers.R.BitLen(), numbers.S.BitLen()) > 8*half {
		return nil, errors.New("the response to Sign is malformed")
	}
	return append(numbers.R.FillBytes(make([]byte, half)), numbers.S.FillBytes(make([]byte, half))...), nil
}
