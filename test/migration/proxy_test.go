//go:build slow

package migration

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testsign"
)

const (
	// awsSize is the size of AWS's ciphertext of a 32-byte key.
	awsSize    = 184
	prefixSize = 5
	// paddingSize brings kmsd's 143 bytes to awsSize, with a prefix and AES-GCM's nonce and tag.
	paddingSize = awsSize - 143 - prefixSize - 12 - 16
)

// awsPrefixes are AQICAH, AQIDAH and the older AQECAH in base64. The last is also a valid start for kmsd.
var awsPrefixes = [][prefixSize]byte{{1, 2, 2, 0, 0x78}, {1, 2, 3, 0, 0x78}, {1, 1, 2, 0, 0x78}}

var (
	credentialScope = regexp.MustCompile(`Credential=(\w+)/\d+/[\w-]+/(\w+)/`)
	ciphertextField = regexp.MustCompile(`"CiphertextBlob": ?"([^"]*)"`)
)

// An awsProxy makes a cluster look like AWS. It encrypts the cluster's ciphertexts again, so that nobody can
// parse them, and hides kmsd's own routes and headers. The cluster still decides who may do what.
type awsProxy struct {
	side   *side
	aead   cipher.AEAD
	issued atomic.Int64
	stall  atomic.Pointer[stall]
}

func newAWSProxy(s *side) *awsProxy {
	block, err := aes.NewCipher(make([]byte, 32))
	check(s.t, err)
	aead, err := cipher.NewGCMWithRandomNonce(block)
	check(s.t, err)
	return &awsProxy{side: s, aead: aead}
}

// listen returns the URL of an endpoint for one service, as at AWS, or for all if only is empty.
func (p *awsProxy) listen(only string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		scope := credentialScope.FindStringSubmatch(r.Header.Get("Authorization"))
		if scope == nil || r.URL.Path != "/" || (only != "" && scope[2] != only) {
			refuse(w, "UnknownOperationException")
			return
		}
		if err := p.forward(w, r, scope[1], scope[2]); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	}))
	p.side.t.Cleanup(server.Close)
	return server.URL
}

func refuse(w http.ResponseWriter, code string) {
	w.Header().Set("X-Amzn-Requestid", "1")
	http.Error(w, `{"__type": "`+code+`"}`, http.StatusBadRequest)
}

// forward passes a call to the cluster. It changes the body, so it must sign the call again as the caller.
func (p *awsProxy) forward(w http.ResponseWriter, r *http.Request, accessKeyID, service string) error {
	caller, known := p.side.findAccessKey(accessKeyID)
	if !known {
		refuse(w, "UnrecognizedClientException")
		return nil
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	if s := p.stall.Load(); s != nil && accessKeyID == p.side.cluster.AccessKeyID {
		var in struct{ EncryptionContext struct{ Order string } }
		_ = json.Unmarshal(body, &in) // not every call is about an order
		s.wait(r, in.EncryptionContext.Order)
	}
	body, err = convertCiphertext(body, p.reveal)
	if err != nil {
		refuse(w, "InvalidCiphertextException")
		return nil
	}
	call, err := http.NewRequestWithContext(r.Context(), r.Method, p.side.cluster.Nodes[0].Endpoint, bytes.NewReader(body))
	if err != nil {
		return err
	}
	copyHeaders(call.Header, r.Header, "Content-Type X-Amz-Target Amz-Sdk-Invocation-Id")
	if err := testsign.Sign(call, string(body), caller, service, realcluster.Region, time.Now()); err != nil {
		return err
	}
	response, err := p.side.transport.RoundTrip(call)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return p.respond(w, response)
}

func (p *awsProxy) respond(w http.ResponseWriter, response *http.Response) error {
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	body, err = convertCiphertext(body, p.disguise)
	if err != nil {
		return err
	}
	copyHeaders(w.Header(), response.Header, "Content-Type X-Amzn-Requestid")
	w.WriteHeader(response.StatusCode)
	_, _ = w.Write(body) // the caller may have been killed
	return nil
}

func copyHeaders(to, from http.Header, names string) {
	for name := range strings.FieldsSeq(names) {
		if value := from.Get(name); value != "" {
			to.Set(name, value)
		}
	}
}

// convertCiphertext replaces the CiphertextBlob of a request or response, if it has one.
func convertCiphertext(body []byte, convert func([]byte) ([]byte, error)) ([]byte, error) {
	field := ciphertextField.FindSubmatch(body)
	if field == nil {
		return body, nil
	}
	blob, err := base64.StdEncoding.AppendDecode(nil, field[1])
	if err != nil {
		return nil, err
	}
	blob, err = convert(blob)
	return bytes.Replace(body, field[1], base64.StdEncoding.AppendEncode(nil, blob), 1), err
}

func (p *awsProxy) disguise(blob []byte) ([]byte, error) {
	prefix := awsPrefixes[int(p.issued.Add(1))%len(awsPrefixes)]
	padded := append(make([]byte, paddingSize), blob...)
	return p.aead.Seal(prefix[:], nil, padded, prefix[:]), nil
}

func (p *awsProxy) reveal(blob []byte) ([]byte, error) {
	split := min(prefixSize, len(blob))
	padded, err := p.aead.Open(nil, nil, blob[split:], blob[:split])
	if err != nil {
		return nil, err
	}
	return padded[paddingSize:], nil
}
