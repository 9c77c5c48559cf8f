package awss3_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// open starts a mock store and opens it through the AWS configuration.
func open(t *testing.T) (*bucket.Store, *awss3.Store) {
	t.Helper()
	served := bucket.Serve(t)
	isolated := []string{"AWS_PROFILE=", "AWS_DEFAULT_PROFILE=", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "AWS_MAX_ATTEMPTS=1"}
	for _, v := range append(served.Env(), isolated...) {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
	s, err := awss3.Open(t.Context(), "s3://"+bucket.Name+"/of/kmsd/")
	if err != nil {
		t.Fatal(err)
	}
	return served, s
}

// store stores an object in pieces of 64 KiB, as backups are written.
func store(ctx context.Context, s *awss3.Store, name string, content []byte) error {
	u := s.Create(ctx, name)
	defer u.Abort()
	for piece := range slices.Chunk(content, 64<<10) {
		if _, err := u.Write(piece); err != nil {
			return err
		}
	}
	return u.Commit()
}

// content returns n bytes, of which no two parts are alike.
func content(n int) []byte { return whole()[:n] }

var whole = sync.OnceValue(func() []byte {
	b := make([]byte, 17<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it never fails
	return b
})

// The sizes around those of a part of 8 MiB.
var sizes = []int{0, 1, 8<<20 - 1, 8 << 20, 8<<20 + 1, 16 << 20, 17 << 20}

func TestObjects(t *testing.T) {
	sweep.Long(t)
	served, s := open(t)
	served.Put("of/another", nil)
	for _, size := range sizes {
		want := content(size)
		if err := store(t.Context(), s, "a", want); err != nil {
			t.Fatalf("%d bytes: %v", size, err)
		}
		if got := served.Object("of/kmsd/a"); !bytes.Equal(got, want) {
			t.Errorf("%d bytes came out as %d others", size, len(got))
		}
	}
	for _, name := range []string{"ab", "ac", "ad", "b"} {
		if err := store(t.Context(), s, name, nil); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := s.List(t.Context(), "a"); err != nil || !slices.Equal(got, []string{"a", "ab", "ac", "ad"}) {
		t.Errorf("the list is %q, %v", got, err)
	}
	for range 2 {
		if err := s.Remove(t.Context(), "a"); err != nil {
			t.Error(err)
		}
	}
	if served.Object("of/kmsd/a") != nil || served.Object("of/kmsd/ab") == nil {
		t.Errorf("left are %q", served.Keys())
	}
}

// An object comes back as it was put, with its metadata.
func TestUploadNamesKey(t *testing.T) {
	served, s := open(t)
	served.Encrypt("alias/buckets", false)
	for name, size := range map[string]int{"single": 1, "multipart": 8<<20 + 1} {
		u := s.Create(t.Context(), name)
		if _, err := u.Write(content(size)); err != nil {
			t.Fatal(err)
		}
		if err := u.Commit(); err != nil || u.KeyID() != "alias/buckets" {
			t.Errorf("%s: the key is %q, %v", name, u.KeyID(), err)
		}
	}
	if n := served.Asked("CompleteMultipartUpload"); n != 1 {
		t.Errorf("%d multipart uploads, want 1", n)
	}
}

func TestPut(t *testing.T) {
	served, s := open(t)
	want, metadata := content(1000), map[string]string{"signature": "00ff"}
	if err := s.Put(t.Context(), "a", want, metadata); err != nil {
		t.Fatal(err)
	}
	bucketName, key := s.Locate("a")
	if bucketName != bucket.Name || !bytes.Equal(served.Object(key), want) {
		t.Errorf("the object is not %s in %s", key, bucketName)
	}
	r, got, err := s.Get(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if text, err := io.ReadAll(r); err != nil || !bytes.Equal(text, want) || !maps.Equal(got, metadata) {
		t.Errorf("got %d bytes with %q, %v", len(text), got, err)
	}
	if _, _, err := s.Get(t.Context(), "b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("another object: %v", err)
	}
	served.Break("GetObject", bucket.Refused)
	if _, _, err := s.Get(t.Context(), "a"); err == nil || strings.Contains(err.Error(), "\n") {
		t.Errorf("a refusal: %v", err)
	}
}

// After any fault, no unacknowledged object and no parts remain.
func TestFaults(t *testing.T) {
	sweep.Long(t)
	served, s := open(t)
	for _, operation := range []string{"PutObject", "CreateMultipartUpload", "UploadPart", "CompleteMultipartUpload", "ListObjectsV2"} {
		for _, fault := range []bucket.Fault{bucket.Refused, bucket.Busy, bucket.Cut, bucket.Lost, bucket.Damaged} {
			size := 9 << 20
			if operation == "PutObject" {
				size = 100
			}
			if fault == bucket.Damaged && operation != "PutObject" && operation != "UploadPart" {
				continue // these carry no content
			}
			served.Break(operation, fault)
			err := store(t.Context(), s, "a", content(size))
			served.Break(operation, bucket.None)
			if err == nil {
				t.Errorf("%s, fault %d: no error", operation, fault)
			}
			if keys := served.Keys(); len(keys) > 0 {
				t.Errorf("%s, fault %d left %q", operation, fault, keys)
			}
			left := served.Unfinished()
			if operation == "CreateMultipartUpload" && fault == bucket.Lost { // nobody knows its id
				if err := s.Clear(t.Context(), "", func(name string) bool { return name == "a" }); err != nil {
					t.Error(err)
				}
				left = served.Unfinished()
			}
			if len(left) > 0 {
				t.Errorf("%s, fault %d left parts of %q", operation, fault, left)
			}
		}
	}
}

// A canceled upload still cleans up.
func TestEnded(t *testing.T) {
	served, s := open(t)
	ctx, end := context.WithCancel(t.Context())
	u := s.Create(ctx, "a")
	if _, err := u.Write(content(9 << 20)); err != nil {
		t.Fatal(err)
	}
	if left := served.Unfinished(); len(left) != 1 {
		t.Fatalf("begun are %q", left)
	}
	end()
	if err := u.Commit(); err == nil {
		t.Error("it was committed")
	}
	u.Abort()
	if left := served.Unfinished(); len(left) > 0 || len(served.Keys()) > 0 {
		t.Errorf("left are %q and parts of %q", served.Keys(), left)
	}
}

// Clear removes what it was asked to, and nothing else.
func TestClear(t *testing.T) {
	served, s := open(t)
	for _, key := range []string{"of/kmsd/a1", "of/kmsd/a2", "of/kmsd/b", "of/another"} {
		served.Begin(key)
	}
	if err := s.Clear(t.Context(), "a", func(name string) bool { return name != "a2" }); err != nil {
		t.Fatal(err)
	}
	if left := served.Unfinished(); !slices.Equal(left, []string{"of/another", "of/kmsd/a2", "of/kmsd/b"}) {
		t.Errorf("left are %q", left)
	}
}

func TestCheck(t *testing.T) {
	served, s := open(t)
	if err := s.Check(t.Context()); err != nil {
		t.Error(err)
	}
	if left := served.Unfinished(); len(left) > 0 || len(served.Keys()) > 0 {
		t.Errorf("left are %q and parts of %q", served.Keys(), left)
	}
	for _, operation := range []string{"ListObjectsV2", "CreateMultipartUpload", "UploadPart"} {
		served.Break(operation, bucket.Refused)
		err := s.Check(t.Context())
		if err == nil || !strings.Contains(err.Error(), `AccessDenied: first line\nsecond line \u202exxx`) {
			t.Errorf("without %s: %v", operation, err)
		} else if len(err.Error()) > 1000 {
			t.Errorf("without %s the error has %d bytes", operation, len(err.Error()))
		}
		served.Break(operation, bucket.None)
	}
}

func TestURLs(t *testing.T) {
	t.Parallel()
	for url, good := range map[string]bool{
		"s3://backups": true, "s3://backups/": true, "s3://my.backups/of/kmsd/": true,
		"": false, "s3://": false, "s3:///prefix": false, "gs://backups": false, "/backups": false, "s3://b": false,
		"s3://key:secret@backups": false, "s3://backups?region=x": false, "s3://backups//a": false, "s3://backups/a b": false,
		"s3://backups?profile=a": true, "s3://backups/?profile=a": true, "s3://backups/of/kmsd?profile=My_store-1.b": true,
		"s3://backups?": false, "s3://backups?profile=": false, "s3://backups?profile=a&key=secret": false,
		"s3://backups?profile=a/kmsd": false, "s3://?profile=a": false,
		"s3://backups/" + strings.Repeat("a", 900): false,
	} {
		err := awss3.CheckURL(url)
		if (err == nil) != good {
			t.Errorf("%s: %v", url, err)
		}
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("the error quotes a secret: %v", err)
		}
	}
}
