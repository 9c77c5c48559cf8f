package main

import (
	"context"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/kit/testport"
)

// floorSigner is the one credential that the floor knows.
var floorSigner = signer{id: "AKIAFLOOR0000000000F", secret: "the floor has nothing to hide", region: "us-east-1"}

// startFloor runs the floor in a separate process, by executing this program again.
func startFloor(ctx context.Context, secure bool) (*subject, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	address, err := testport.Reserve()
	if err != nil {
		return nil, err
	}
	mode, c := "plain", &client{signer: floorSigner, address: address}
	if secure {
		mode, c.tls = "tls", &tls.Config{InsecureSkipVerify: true} // its certificate is generated at startup
	}
	s := &subject{name: "floor", prepare: func(w work) (newCaller, error) { return prepare([]*client{c}, w) }}
	if err := s.run(ctx, []string{"KMSD_BENCH_FLOOR=" + address}, self, "floor", mode); err != nil {
		return s, err
	}
	return s, s.await(ctx, func() error { return c.ask("DescribeKey", object{}, &struct{}{}) })
}

// A floor is the baseline server. For each call it does only what any server of this protocol must
// do: verify the signature, decode the JSON, do the cryptography and encode the response. It has
// one key of each kind, and no policies, state or log.
type floor struct {
	day  string // the signing date; the floor only runs for minutes
	key  []byte
	aead cipher.AEAD
	mac  []byte
	rsa  *rsa.PrivateKey
	ec   *ecdsa.PrivateKey
	ed   ed25519.PrivateKey
}

func newFloor() (*floor, error) {
	day := time.Now().UTC().Format(amzDate)[:8]
	f := &floor{day: day, key: floorSigner.signingKey(day, "kms"), mac: make([]byte, 32)}
	_, _ = rand.Read(f.mac) // never returns an error
	f.ed = ed25519.NewKeyFromSeed(f.mac)
	block, err := aes.NewCipher(f.mac)
	if err != nil {
		return nil, err
	}
	if f.aead, err = cipher.NewGCM(block); err != nil {
		return nil, err
	}
	if f.rsa, err = rsa.GenerateKey(rand.Reader, 2048); err != nil {
		return nil, err
	}
	f.ec, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	return f, err
}

// serveFloor listens on the address from the environment until the process exits.
func serveFloor(secure bool) error {
	f, err := newFloor()
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", os.Getenv("KMSD_BENCH_FLOOR"))
	if err != nil {
		return err
	}
	if secure {
		cert, err := ownCertificate(f.ec)
		if err != nil {
			return err
		}
		l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13})
	}
	return (&http.Server{Handler: f, ReadHeaderTimeout: answerTime}).Serve(l)
}

func ownCertificate(key *ecdsa.PrivateKey) (tls.Certificate, error) {
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

var errSignature = errors.New("IncompleteSignatureException")

// verify checks the signature and its age.
func (f *floor) verify(r *http.Request, body []byte) error {
	rest, _ := strings.CutPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential="+floorSigner.id+"/")
	scope, rest, _ := strings.Cut(rest, ", SignedHeaders=")
	names, signature, ok := strings.Cut(rest, ", Signature=")
	date := r.Header.Get("X-Amz-Date")
	at, err := time.Parse(amzDate, date)
	if !ok || err != nil || date[:8] != f.day || time.Since(at).Abs() > 5*time.Minute {
		return errSignature
	}
	text := append(make([]byte, 0, 1024), "POST\n/\n\n"...)
	for name := range strings.SplitSeq(names, ";") {
		text = append(append(text, name...), ':')
		switch name {
		case "host":
			text = append(text, r.Host...)
		case "content-length":
			text = strconv.AppendInt(text, r.ContentLength, 10)
		default:
			text = append(text, r.Header.Get(name)...)
		}
		text = append(text, '\n')
	}
	text = append(append(append(text, '\n'), names...), '\n')
	sum := sha256.Sum256(body)
	text = hex.AppendEncode(text, sum[:])
	sum = sha256.Sum256(text)
	text = append(append(append(text[:0], "AWS4-HMAC-SHA256\n"...), date...), '\n')
	text = append(append(text, scope...), '\n')
	text = hex.AppendEncode(text, sum[:])
	h := hmac.New(sha256.New, f.key)
	h.Write(text)
	if subtle.ConstantTimeCompare(hex.AppendEncode(nil, h.Sum(sum[:0])), []byte(signature)) != 1 {
		return errSignature
	}
	return nil
}

// An input has the fields of all requests, and an answer has those of all responses.
type input struct {
	KeyId, MacAlgorithm, SigningAlgorithm         string
	Plaintext, CiphertextBlob, Message, Signature []byte
	NumberOfBytes                                 uint16
}

type answer struct {
	KeyId                                               string
	CiphertextBlob, Plaintext, Mac, Signature           []byte      `json:",omitempty"`
	EncryptionAlgorithm, SigningAlgorithm, MacAlgorithm string      `json:",omitempty"`
	SignatureValid                                      bool        `json:",omitempty"`
	KeyMetadata                                         *keyDetails `json:",omitempty"`
}

type keyDetails struct {
	AWSAccountId, KeyId, Arn, Description, KeyUsage, KeyState, Origin, KeyManager, KeySpec, CustomerMasterKeySpec string
	CreationDate                                                                                                  float64
	Enabled, MultiRegion                                                                                          bool
	EncryptionAlgorithms                                                                                          []string
}

const (
	floorKey = "1234abcd-12ab-34cd-56ef-1234567890ab"
	floorARN = "arn:aws:kms:us-east-1:123456789012:key/" + floorKey
	// blobHead is the size in bytes of the key ID and nonce that precede the ciphertext.
	blobHead = 16 + 12
)

// seal encrypts text and prepends the key ID, which any server needs to find the key from a
// ciphertext.
func (f *floor) seal(text []byte) []byte {
	b := make([]byte, blobHead, blobHead+len(text)+16)
	copy(b, floorKey)
	_, _ = rand.Read(b[16:])
	return f.aead.Seal(b, b[16:blobHead], text, b[:16])
}

func (f *floor) open(blob []byte) ([]byte, error) {
	if len(blob) < blobHead {
		return nil, errors.New("InvalidCiphertextException")
	}
	return f.aead.Open(nil, blob[16:blobHead], blob[blobHead:], blob[:16])
}

// do runs the call.
func (f *floor) do(name string, in *input) (out answer, err error) {
	out.KeyId = floorARN
	switch name {
	case "Encrypt":
		out.CiphertextBlob, out.EncryptionAlgorithm = f.seal(in.Plaintext), "SYMMETRIC_DEFAULT"
	case "Decrypt":
		out.EncryptionAlgorithm = "SYMMETRIC_DEFAULT"
		out.Plaintext, err = f.open(in.CiphertextBlob)
	case "ReEncrypt":
		out.EncryptionAlgorithm = "SYMMETRIC_DEFAULT"
		if out.Plaintext, err = f.open(in.CiphertextBlob); err == nil {
			out.CiphertextBlob, out.Plaintext = f.seal(out.Plaintext), nil
		}
	case "GenerateDataKey":
		out.Plaintext = make([]byte, in.NumberOfBytes)
		_, _ = rand.Read(out.Plaintext)
		out.CiphertextBlob = f.seal(out.Plaintext)
	case "GenerateMac":
		h := hmac.New(sha256.New, f.mac)
		h.Write(in.Message)
		out.Mac, out.MacAlgorithm = h.Sum(nil), in.MacAlgorithm
	case "Sign", "Verify":
		out.SigningAlgorithm = in.SigningAlgorithm
		err = f.sign(name == "Verify", in, &out)
	default:
		out.KeyMetadata = &keyDetails{
			AWSAccountId: "123456789012", KeyId: floorKey, Arn: floorARN, KeyUsage: "ENCRYPT_DECRYPT", KeyState: "Enabled", Origin: "AWS_KMS",
			KeyManager: "CUSTOMER", KeySpec: "SYMMETRIC_DEFAULT", CustomerMasterKeySpec: "SYMMETRIC_DEFAULT",
			CreationDate: float64(time.Now().Unix()), Enabled: true, EncryptionAlgorithms: []string{"SYMMETRIC_DEFAULT"},
		}
	}
	return out, err
}

func (f *floor) sign(verify bool, in *input, out *answer) (err error) {
	onCurve := strings.HasPrefix(in.SigningAlgorithm, "ECDSA")
	switch {
	case verify && onCurve:
		out.SignatureValid = ecdsa.VerifyASN1(&f.ec.PublicKey, in.Message, in.Signature)
	case verify:
		err = rsa.VerifyPSS(&f.rsa.PublicKey, crypto.SHA256, in.Message, in.Signature, nil)
		out.SignatureValid = err == nil
	case in.SigningAlgorithm == "ED25519_SHA_512":
		out.Signature = ed25519.Sign(f.ed, in.Message)
	case onCurve:
		out.Signature, err = ecdsa.SignASN1(rand.Reader, f.ec, in.Message)
	default:
		out.Signature, err = rsa.SignPSS(rand.Reader, f.rsa, crypto.SHA256, in.Message, &rsa.PSSOptions{SaltLength: 32})
	}
	return err
}

// ServeHTTP answers a call.
func (f *floor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = f.verify(r, body)
	}
	var in input
	if err == nil {
		err = json.Unmarshal(body, &in)
	}
	var text []byte
	if err == nil {
		var out answer
		if out, err = f.do(strings.TrimPrefix(r.Header.Get("X-Amz-Target"), "TrentService."), &in); err == nil {
			text, err = json.Marshal(out)
		}
	}
	if err != nil {
		http.Error(w, fmt.Sprintf(`{"__type":%q}`, err), http.StatusBadRequest)
		return
	}
	w.Header()["Content-Type"] = []string{"application/x-amz-json-1.1"}
	w.Header()["Content-Length"] = []string{strconv.Itoa(len(text))} // avoids chunked encoding
	_, _ = w.Write(text)                                             // an error means that the client is gone
}
