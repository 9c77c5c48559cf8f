package awss3_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/test/kit/bucket"
)

const twoParts = 8<<20 + 1

func read(ctx context.Context, s *awss3.Store, name string) ([]byte, error) {
	r, _, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// A wire takes the place of the network, so that the SDK can address Amazon.
type wire struct {
	served *bucket.Store
	// requests has the method and the checksum headers of each request, without the checksums.
	requests []string
	// alter changes responses, unless it is nil.
	alter func(*http.Request, *http.Response)
}

func (w *wire) Do(r *http.Request) (*http.Response, error) {
	var words []string
	for name := range r.Header {
		switch {
		case strings.HasSuffix(name, "-Algorithm"), name == "X-Amz-Checksum-Mode", name == "X-Amz-Trailer":
			words = append(words, name+"="+r.Header.Get(name))
		case strings.Contains(name, "Checksum"), name == "Content-Md5":
			words = append(words, name)
		}
	}
	slices.Sort(words)
	w.requests = append(w.requests, strings.Join(append([]string{r.Method}, words...), " "))
	if strings.HasPrefix(r.URL.Host, bucket.Name+".") {
		r.URL.Path = "/" + bucket.Name + r.URL.Path
	}
	response, err := w.served.RoundTrip(r)
	if err == nil && w.alter != nil {
		w.alter(r, response)
	}
	return response, err
}

// openOnWire opens a store with the SDK's default checksum settings. An empty endpoint is Amazon's default one.
func openOnWire(t *testing.T, endpoint string) (*wire, *awss3.Store) {
	t.Helper()
	w := &wire{served: bucket.Serve(t)}
	settings := aws.Config{
		Region: "us-east-1", HTTPClient: w, RetryMaxAttempts: 1,
		Credentials:                credentials.NewStaticCredentialsProvider(bucket.AccessKeyID, "secret", ""),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenSupported,
	}
	if endpoint != "" {
		settings.BaseEndpoint = &endpoint
	}
	s, err := awss3.OpenWith(t.Context(), "s3://"+bucket.Name, func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) {
		return settings, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return w, s
}

// Settings can name one of Amazon's endpoints too, such as that for FIPS or a VPC.
func TestAmazonKeepsItsChecksums(t *testing.T) {
	t.Parallel()
	const (
		begin = "POST X-Amz-Checksum-Algorithm=SHA256"
		put   = "PUT X-Amz-Checksum-Sha256"
		get   = "GET X-Amz-Checksum-Mode=ENABLED"
	)
	for _, endpoint := range []string{"", "https://s3-fips.us-east-1.amazonaws.com"} {
		w, s := openOnWire(t, endpoint)
		for _, size := range []int{100, twoParts} {
			wantRoundTrip(t, s, size)
		}
		want := []string{put, "GET", get, begin, put, put, "POST", "GET", get}
		if !slices.Equal(w.requests, want) {
			t.Errorf("%q: got the requests %q, want %q", endpoint, w.requests, want)
		}

		w.served.Object("100")[0] ^= 1
		if _, err := read(t.Context(), s, "100"); err == nil || !strings.Contains(err.Error(), "checksum did not match") {
			t.Errorf("%q: a changed object: got %v", endpoint, err)
		}
		w.alter = func(_ *http.Request, r *http.Response) { // as after a multipart upload by the AWS CLI
			r.Header.Del("X-Amz-Checksum-Sha256")
			r.Header.Set("X-Amz-Checksum-Crc64nvme", "AAAAAAAAAAA=")
			r.Header.Set("X-Amz-Checksum-Type", "FULL_OBJECT")
		}
		if _, err := read(t.Context(), s, fmt.Sprint(twoParts)); err == nil || !strings.Contains(err.Error(), "checksum did not match") {
			t.Errorf("%q: a multipart object with a wrong checksum of the whole: got %v", endpoint, err)
		}
	}

	w, s := openOnWire(t, "")
	wantRoundTrip(t, s, 100)
	w.served.Object("100")[0] ^= 1
	w.alter = func(_ *http.Request, r *http.Response) { r.Header.Del("ETag") }
	if _, err := read(t.Context(), s, "100"); err == nil {
		t.Error("Amazon's checksum was hidden from the SDK")
	}

	w, s = openOnWire(t, "")
	w.served.Imitate(bucket.R2)
	if err := s.Check(t.Context()); err == nil || w.served.Asked("UploadPart") != 1 {
		t.Errorf("after a 501 from Amazon: got %v and the requests %q", err, w.requests)
	}
}

func wantRoundTrip(t *testing.T, s *awss3.Store, size int) {
	t.Helper()
	name := fmt.Sprint(size)
	if err := store(t.Context(), s, name, content(size)); err != nil {
		t.Fatalf("%d bytes: %v", size, err)
	}
	if got, err := read(t.Context(), s, name); err != nil || !bytes.Equal(got, content(size)) {
		t.Errorf("%d bytes came back as %d: %v", size, len(got), err)
	}
}

func TestGarage(t *testing.T) {
	t.Parallel()
	w, s := openOnWire(t, "https://garage.invalid")
	w.served.Imitate(bucket.Garage)
	wantRoundTrip(t, s, twoParts)

	w.alter = func(_ *http.Request, r *http.Response) { // as after a multipart upload by another program
		r.Header.Del("X-Amz-Checksum-Sha256")
		r.Header.Set("X-Amz-Checksum-Crc32", "AAAAAA==")
	}
	if _, err := read(t.Context(), s, fmt.Sprint(twoParts)); err != nil {
		t.Errorf("with a CRC of the parts: %v", err)
	}

	w.alter = func(_ *http.Request, r *http.Response) { r.Header.Del("ETag") }
	if _, err := read(t.Context(), s, fmt.Sprint(twoParts)); err != nil {
		t.Errorf("behind a proxy that removes the ETag: %v", err)
	}

	w.alter = nil
	wantRoundTrip(t, s, 100)
	w.served.Object("100")[0] ^= 1
	if _, err := read(t.Context(), s, "100"); err == nil {
		t.Error("the checksum of a single part was not compared")
	}
}

func TestR2(t *testing.T) {
	t.Parallel()
	w, s := openOnWire(t, "https://r2.invalid")
	w.served.Imitate(bucket.R2)
	for name, check := range map[string]func(context.Context) error{"Check": s.Check, "CheckPut": s.CheckPut} {
		if err := check(t.Context()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	wantRoundTrip(t, s, 100)
	wantRoundTrip(t, s, 16<<20+1)

	w.served.Break("UploadPart", bucket.Damaged)
	if err := s.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "did not confirm") {
		t.Errorf("a damaged part: got %v", err)
	}
	w.alter = func(r *http.Request, response *http.Response) {
		if r.Method == http.MethodPut {
			response.StatusCode = http.StatusNotImplemented
		}
	}
	before := w.served.Asked("UploadPart")
	if err := s.Check(t.Context()); err == nil || w.served.Asked("UploadPart") != before+2 {
		t.Errorf("a store that takes no part at all: got %v after %d attempts", err, w.served.Asked("UploadPart")-before)
	}
	if left := w.served.Unfinished(); len(left) > 0 {
		t.Errorf("left are parts of %q", left)
	}
}

func TestStoreThatStartsNoUploadWithSHA256(t *testing.T) {
	_, s := openBehind(t, func(r *http.Request) int {
		if r.Header.Get("X-Amz-Checksum-Algorithm") != "" {
			return http.StatusNotImplemented
		}
		return 0
	})
	if err := errors.Join(s.Check(t.Context()), s.CheckPut(t.Context())); err != nil {
		t.Error(err)
	}
}

// With server-side encryption, only the SHA-256 can confirm a part.
func TestStoreWhoseETagIsNoMD5(t *testing.T) {
	t.Parallel()
	w, s := openOnWire(t, "https://minio.invalid")
	w.alter = func(_ *http.Request, r *http.Response) { r.Header.Set("ETag", `"00"`) }
	if err := s.Check(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestClearOnRclone(t *testing.T) {
	t.Parallel()
	w, s := openOnWire(t, "https://rclone.invalid")
	w.served.Imitate(bucket.Rclone)
	all := func(string) bool { return true }
	if err := s.Clear(t.Context(), "a", all); err != nil {
		t.Error(err)
	}
	w.served.Break("ListMultipartUploads", bucket.Busy)
	if err := s.Clear(t.Context(), "a", all); err == nil {
		t.Error("another failure was ignored too")
	}
}
