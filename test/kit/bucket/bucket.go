// Package bucket is a fake S3 store with fault injection. It implements the operations that backups
// need, following Amazon's API reference. It keeps everything in memory, and serves any request
// that names its access key, without verifying the signature.
package bucket

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"encoding/pem"
	"encoding/xml"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Name is the name of the bucket, AccessKeyID the credential's.
const (
	Name        = "backups"
	AccessKeyID = "AKIAIOSFODNN7EXAMPLE"
)

// errorMessage is the text of every error. It is too long to display, and has characters that could
// manipulate a terminal.
var errorMessage = "first line\nsecond line \u202e" + strings.Repeat("x", 10_000)

// minPart is the least size of a part that is not the last one, in bytes (Amazon S3 multipart
// upload limits).
const minPart = 5 << 20

// A Fault is a failure to inject into a request.
type Fault int

// The faults.
const (
	None    Fault = iota
	Refused       // access is denied
	Busy          // the request is throttled
	Cut           // the connection is closed before the request takes effect
	Lost          // the request takes effect, but the connection is closed before the response
	Damaged       // the stored bytes are corrupted
)

// A Store is a running server.
type Store struct {
	URL string
	// CA is a file with the server's certificate.
	CA string

	mu       sync.Mutex
	provider Provider
	faults   map[string]Fault // by operation
	objects  map[string][]byte
	headers  map[string]map[string]string // with the metadata of objects that have some
	sums     map[string]checksums         // of the objects that clients have uploaded
	uploads  map[string]*upload           // by id
	requests map[string]int               // requests by operation

	keyID        string            // the bucket's default SSE-KMS key
	keyIDs       map[string]string // by object
	quietUploads bool
}

type upload struct {
	key   string
	parts map[int][]byte
	// sha256 is set if the upload was created with that algorithm, which each part must then use.
	sha256 bool
}

// Serve starts a store, which stops when the test ends.
func Serve(t testing.TB) *Store {
	s := &Store{
		faults: map[string]Fault{}, objects: map[string][]byte{}, headers: map[string]map[string]string{},
		uploads: map[string]*upload{}, requests: map[string]int{}, keyIDs: map[string]string{},
		sums: map[string]checksums{},
	}
	server := httptest.NewUnstartedServer(s)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	s.URL, s.CA = server.URL, filepath.Join(t.TempDir(), "store-ca.pem")
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(s.CA, cert, 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// Env returns the variables by which tools of AWS find the store.
func (s *Store) Env() []string {
	return []string{
		"AWS_ENDPOINT_URL_S3=" + s.URL, "AWS_CA_BUNDLE=" + s.CA, "AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + AccessKeyID, "AWS_SECRET_ACCESS_KEY=wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
	}
}

// Break injects a fault into all further requests for an S3 operation, such as UploadPart. None
// clears it.
func (s *Store) Break(operation string, f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[operation] = f
}

// Asked returns the number of requests received for an operation.
func (s *Store) Asked(operation string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[operation]
}

// Put stores an object.
func (s *Store) Put(key string, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = content
	delete(s.sums, key)
}

// Begin starts a multipart upload and leaves it unfinished.
func (s *Store) Begin(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begin(key)
}

func (s *Store) begin(key string) (id string) {
	id = strconv.Itoa(len(s.uploads) + 1)
	s.uploads[id] = &upload{key: key, parts: map[int][]byte{}}
	return id
}

// Keys returns the keys of all objects, in their order.
func (s *Store) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys("")
}

func (s *Store) keys(prefix string) (keys []string) {
	for key := range s.objects {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// Object returns an object's content, nil if there is none.
func (s *Store) Object(key string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[key]
}

// Unfinished returns the keys of the uploads that were neither completed nor aborted.
func (s *Store) Unfinished() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var keys []string
	for _, u := range s.uploads {
		if u != nil {
			keys = append(keys, u.key)
		}
	}
	slices.Sort(keys)
	return keys
}

// A response is a status with either an error code or the headers and body of a success.
type response struct {
	status int
	code   string
	header map[string]string
	body   any
}

// ServeHTTP answers a request.
func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	operation, handle := s.route(r)
	s.requests[operation]++
	fault := s.faults[operation]
	a := response{status: http.StatusForbidden, code: "AccessDenied"}
	switch {
	case fault == Refused || !strings.Contains(r.Header.Get("Authorization"), "Credential="+AccessKeyID+"/"):
	case fault == Busy:
		a = response{status: http.StatusServiceUnavailable, code: "SlowDown"}
	case bucket != Name:
		a = response{status: http.StatusNotFound, code: "NoSuchBucket"}
	case fault == Cut:
		panic(http.ErrAbortHandler)
	case s.unimplemented(operation, r):
		a = notImplemented
	default:
		if fault == Damaged && len(body) > 0 {
			body[len(body)/2] ^= 1
			if r.Header.Get(sha256Header) != "" {
				r.Header.Set(sha256Header, sha256Of(body)) // a store that compares it would have noticed
			}
		}
		a = handle(key, r, body)
		s.nameKey(w.Header(), operation, key)
		if fault == Lost {
			panic(http.ErrAbortHandler)
		}
	}
	a.write(w)
}

func (a response) write(w http.ResponseWriter) {
	for name, value := range a.header {
		w.Header().Set(name, value)
	}
	if a.code != "" {
		a.body = struct {
			XMLName xml.Name `xml:"Error"`
			Code    string
			Message string
		}{Code: a.code, Message: errorMessage}
	}
	w.WriteHeader(a.status)
	if content, ok := a.body.([]byte); ok {
		_, _ = w.Write(content) // the client may have left
	} else if a.body != nil {
		_ = xml.NewEncoder(w).Encode(a.body) // the client may have left
	}
}

// route returns the operation that a request asks for (Amazon S3 API Reference, "Actions").
func (s *Store) route(r *http.Request) (string, func(key string, r *http.Request, body []byte) response) {
	q := r.URL.Query()
	switch uploads, id := q.Has("uploads"), q.Has("uploadId"); {
	case r.Method == http.MethodGet && uploads:
		return "ListMultipartUploads", s.listUploads
	case r.Method == http.MethodGet && q.Get("list-type") == "2":
		return "ListObjectsV2", s.list
	case r.Method == http.MethodHead:
		return "HeadObject", s.get
	case r.Method == http.MethodGet:
		return "GetObject", s.get
	case r.Method == http.MethodPost && uploads:
		return "CreateMultipartUpload", s.create
	case r.Method == http.MethodPost && id:
		return "CompleteMultipartUpload", s.complete
	case r.Method == http.MethodPut && id:
		return "UploadPart", s.putPart
	case r.Method == http.MethodPut:
		return "PutObject", s.putObject
	case r.Method == http.MethodDelete && id:
		return "AbortMultipartUpload", s.abort
	case r.Method == http.MethodDelete:
		return "DeleteObject", s.remove
	}
	return "", func(string, *http.Request, []byte) response { return notImplemented }
}

var notImplemented = response{status: http.StatusNotImplemented, code: "NotImplemented"}

// received verifies a request's checksum, and returns a response with the body's checksums.
func received(r *http.Request, body []byte) response {
	header := map[string]string{"ETag": fmt.Sprintf(`"%x"`, md5.Sum(body))}
	if want := r.Header.Get(sha256Header); want != "" {
		if want != sha256Of(body) {
			return response{status: http.StatusBadRequest, code: "BadDigest"}
		}
		header[sha256Header] = want
	}
	return response{status: http.StatusOK, header: header}
}

func (s *Store) putObject(key string, r *http.Request, body []byte) response {
	a := received(r, body)
	if a.status == http.StatusOK {
		s.objects[key], s.headers[key] = body, map[string]string{}
		s.sums[key] = checksums{etag: a.header["ETag"], sha256: a.header[sha256Header]}
		for name := range r.Header {
			if strings.HasPrefix(name, "X-Amz-Meta-") {
				s.headers[key][name] = r.Header.Get(name)
			}
		}
	}
	return a
}

func (s *Store) get(key string, r *http.Request, _ []byte) response {
	content, ok := s.objects[key]
	if !ok {
		return response{status: http.StatusNotFound, code: "NoSuchKey"}
	}
	header := s.checksumHeaders(key, r)
	header["Content-Length"] = strconv.Itoa(len(content)) // the AWS CLI needs these two, also for HEAD
	header["Last-Modified"] = "Mon, 04 Jan 2027 12:00:00 GMT"
	maps.Copy(header, s.headers[key])
	return response{status: http.StatusOK, header: header, body: content}
}

func (s *Store) create(key string, r *http.Request, _ []byte) response {
	id := s.begin(key)
	s.uploads[id].sha256 = r.Header.Get("X-Amz-Checksum-Algorithm") == "SHA256"
	return response{status: http.StatusOK, body: struct {
		XMLName  xml.Name `xml:"InitiateMultipartUploadResult"`
		UploadId string
	}{UploadId: id}}
}

var noUpload = response{status: http.StatusNotFound, code: "NoSuchUpload"}

func (s *Store) putPart(_ string, r *http.Request, body []byte) response {
	u := s.uploads[r.URL.Query().Get("uploadId")]
	number, err := strconv.Atoi(r.URL.Query().Get("partNumber"))
	if u == nil || err != nil {
		return noUpload
	}
	if u.sha256 != (r.Header.Get(sha256Header) != "") {
		return response{status: http.StatusBadRequest, code: "InvalidRequest"}
	}
	a := received(r, body)
	if a.status == http.StatusOK {
		u.parts[number] = body
	}
	return a
}

func (s *Store) complete(key string, r *http.Request, body []byte) response {
	id := r.URL.Query().Get("uploadId")
	u := s.uploads[id]
	if u == nil {
		return noUpload
	}
	var in struct {
		Part []struct {
			PartNumber int
			ETag       string
		}
	}
	if err := xml.Unmarshal(body, &in); err != nil || len(in.Part) == 0 {
		return response{status: http.StatusBadRequest, code: "MalformedXML"}
	}
	var parts [][]byte
	for i, p := range in.Part {
		part, tag := u.parts[p.PartNumber], md5.Sum(u.parts[p.PartNumber])
		switch {
		case part == nil || strings.Trim(p.ETag, `"`) != hex.EncodeToString(tag[:]):
			return response{status: http.StatusBadRequest, code: "InvalidPart"}
		case i+1 < len(in.Part) && len(part) < minPart:
			return response{status: http.StatusBadRequest, code: "EntityTooSmall"}
		}
		parts = append(parts, part)
	}
	if s.provider == R2 && !uniform(parts) {
		return response{status: http.StatusBadRequest, code: "InvalidPart"}
	}
	s.objects[key], s.uploads[id] = bytes.Join(parts, nil), nil
	s.sums[key] = composite(parts, u.sha256)
	return response{status: http.StatusOK, body: struct {
		XMLName xml.Name `xml:"CompleteMultipartUploadResult"`
		ETag    string
	}{ETag: s.sums[key].etag}}
}

func (s *Store) abort(_ string, r *http.Request, _ []byte) response {
	id := r.URL.Query().Get("uploadId")
	if s.uploads[id] == nil {
		return noUpload
	}
	s.uploads[id] = nil
	return response{status: http.StatusNoContent}
}

func (s *Store) remove(key string, _ *http.Request, _ []byte) response {
	delete(s.objects, key)
	return response{status: http.StatusNoContent}
}

// pageSize is how many objects a page of a list has, so that clients meet several.
const pageSize = 2

func (s *Store) list(_ string, r *http.Request, _ []byte) response {
	type object struct {
		Key  string
		Size int
		ETag string
	}
	out := struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		IsTruncated           bool
		NextContinuationToken string `xml:",omitempty"`
		Contents              []object
	}{}
	for _, key := range s.keys(r.URL.Query().Get("prefix")) {
		if key <= r.URL.Query().Get("continuation-token") {
			continue
		}
		if len(out.Contents) == pageSize {
			out.IsTruncated, out.NextContinuationToken = true, out.Contents[pageSize-1].Key
			break
		}
		out.Contents = append(out.Contents, object{key, len(s.objects[key]), fmt.Sprintf(`"%x"`, md5.Sum(s.objects[key]))})
	}
	return response{status: http.StatusOK, body: out}
}

func (s *Store) listUploads(_ string, r *http.Request, _ []byte) response {
	if s.provider == Rclone && len(s.uploads) == 0 {
		return noUpload
	}
	type begun struct{ Key, UploadId string }
	out := struct {
		XMLName xml.Name `xml:"ListMultipartUploadsResult"`
		Upload  []begun
	}{}
	for id, u := range s.uploads {
		if u != nil && strings.HasPrefix(u.key, r.URL.Query().Get("prefix")) {
			out.Upload = append(out.Upload, begun{u.key, id})
		}
	}
	return response{status: http.StatusOK, body: out}
}
