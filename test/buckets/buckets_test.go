//go:build slow

package buckets_test

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const (
	page   = "docs/use/buckets.md"
	alias  = "alias/buckets"
	bucket = "photos"
)

// A store is SeaweedFS, configured as the page says.
type store struct {
	t   *testing.T
	kms *realcluster.Cluster
	s3  *s3.Client
	dir string
}

func TestBuckets(t *testing.T) {
	s := followPage(t)
	key := s.describeKey()
	large := make([]byte, 10<<20) // several chunks, and incompressible
	rand.Read(large)
	marker := hex.EncodeToString(large[:16])
	copy(large[5<<20:], marker)
	s.roundTrip("before", large)
	realcluster.WantNoPlaintext(t, s.dir, marker)

	if _, err := s.kms.KMS().RotateKeyOnDemand(t.Context(), &kms.RotateKeyOnDemandInput{KeyId: key.KeyMetadata.Arn}); err != nil {
		t.Fatal(err)
	}
	realcluster.Until(t, "the rotation", func() bool {
		return *s.describeKey().KeyMetadata.CurrentKeyMaterialId != *key.KeyMetadata.CurrentKeyMaterialId
	})
	s.roundTrip("after", []byte(marker))
	s.want("before", large)

	s.kms.SetEnabled(*key.KeyMetadata.Arn, false)
	for _, name := range []string{"before", "after", "one.txt", "two.txt"} {
		if got, err := s.get(name); err == nil || len(got) > 0 {
			t.Errorf("with a disabled key, reading %s gave %d bytes and %v", name, len(got), err)
		}
	}
	if err := s.put("refused", []byte(marker)); err == nil || !strings.Contains(err.Error(), "InternalError") {
		t.Errorf("with a disabled key, writing gave %v", err)
	}
	realcluster.Until(t, "the refusal in the audit log", func() bool {
		return strings.Contains(s.kms.Run("kmsd", "audit", "search", "--json", "--endpoint", s.kms.Nodes[0].Endpoint), "DisabledException")
	})
	s.kms.SetEnabled(*key.KeyMetadata.Arn, true)
	s.want("before", large)

	s.checkProgramWithOwnKey()
	s.kms.Shell().Run(t, manual.Steps(manual.Section(t, page, "Limit the key to one bucket")))
	s.want("before", large)
	s.roundTrip("limited", []byte(marker))
	s.checkOtherBucketIsRefused()
	s.checkBucketKey()
	s.checkCopyFault([]byte(marker))
	s.checkRangeFault(large)
}

func followPage(t *testing.T) *store {
	s := &store{t: t, kms: realcluster.Start(t, 1)}
	admin := s.kms.Shell()
	admin.Run(t, manual.Steps(manual.Section(t, page, "Create a key and a user")))
	id, secret := realcluster.ReadAccessKey(t, filepath.Join(admin.Dir, "seaweedfs.env"))
	local := strings.NewReplacer("https://kms.example.com", s.kms.Nodes[0].Endpoint, "AKIAEXAMPLE", id, "SECRETEXAMPLE", secret)
	var endpoint string
	endpoint, s.dir = realcluster.StartSeaweedFS(t, local.Replace(manual.Block(t, manual.Read(t, page), "json")), "AWS_CA_BUNDLE="+s.kms.CAFile)
	s.s3 = s3.New(s3.Options{
		BaseEndpoint: &endpoint, Region: realcluster.Region, UsePathStyle: true, Retryer: aws.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider("S3ADMIN", "S3SECRET", ""),
	})
	realcluster.Until(t, "the store", func() bool {
		_, err := s.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String("other")})
		return err == nil
	})
	user := s.kms.Shell()
	user.Env = s.kms.Env("AWS_ENDPOINT_URL="+endpoint, "AWS_ACCESS_KEY_ID=S3ADMIN", "AWS_SECRET_ACCESS_KEY=S3SECRET")
	user.Run(t, manual.Steps(manual.Section(t, page, "Store objects")))
	return s
}

func (s *store) describeKey() *kms.DescribeKeyOutput {
	s.t.Helper()
	out, err := s.kms.KMS().DescribeKey(s.t.Context(), &kms.DescribeKeyInput{KeyId: aws.String(alias)})
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// put relies on the bucket's default key.
func (s *store) put(name string, content []byte) error {
	_, err := s.s3.PutObject(s.t.Context(), &s3.PutObjectInput{Bucket: aws.String(bucket), Key: &name, Body: bytes.NewReader(content)})
	return err
}

// get reads the whole body, because a refused read begins like a successful one.
func (s *store) get(name string) ([]byte, error) {
	out, err := s.s3.GetObject(s.t.Context(), &s3.GetObjectInput{Bucket: aws.String(bucket), Key: &name})
	if err != nil {
		return nil, err
	}
	defer out.Body.Close()
	return io.ReadAll(out.Body)
}

func (s *store) want(name string, content []byte) {
	s.t.Helper()
	if got, err := s.get(name); err != nil || !bytes.Equal(got, content) {
		s.t.Errorf("%s: %d bytes came back as %d others: %v", name, len(content), len(got), err)
	}
}

func (s *store) roundTrip(name string, content []byte) {
	s.t.Helper()
	if err := s.put(name, content); err != nil {
		s.t.Fatal(err)
	}
	s.want(name, content)
}

func (s *store) checkOtherBucketIsRefused() {
	_, err := s.s3.PutObject(s.t.Context(), &s3.PutObjectInput{
		Bucket: aws.String("other"), Key: aws.String("x"), Body: strings.NewReader("x"),
		ServerSideEncryption: types.ServerSideEncryptionAwsKms, SSEKMSKeyId: aws.String(alias),
	})
	if err == nil {
		s.t.Error("the page's policy lets the store use the key for another bucket")
	}
}

func (s *store) checkBucketKey() {
	_, err := s.s3.PutObject(s.t.Context(), &s3.PutObjectInput{
		Bucket: aws.String(bucket), Key: aws.String("bucket-key"), Body: strings.NewReader("x"),
		ServerSideEncryption: types.ServerSideEncryptionAwsKms, SSEKMSKeyId: aws.String(alias), BucketKeyEnabled: aws.Bool(true),
	})
	if err != nil {
		s.t.Fatalf("with an S3 Bucket Key: %v", err)
	}
	s.want("bucket-key", []byte("x"))
}

// checkRangeFault fails when the page's warning no longer applies to the tested version.
func (s *store) checkRangeFault(content []byte) {
	const size = 1024
	for start, wantCorrect := range map[int]bool{7 << 20: true, 9 << 20: false} {
		span := fmt.Sprintf("bytes=%d-%d", start, start+size-1)
		out, err := s.s3.GetObject(s.t.Context(), &s3.GetObjectInput{Bucket: aws.String(bucket), Key: aws.String("before"), Range: &span})
		if err != nil {
			s.t.Fatal(err)
		}
		got, err := io.ReadAll(out.Body)
		if correct := bytes.Equal(got, content[start:start+size]); errors.Join(err, out.Body.Close()) != nil || correct != wantCorrect {
			s.t.Errorf("%s: correct is %v (%v), unlike what %s says", span, correct, err, page)
		}
	}
}

// checkCopyFault fails when the page's warning no longer applies to the tested version.
func (s *store) checkCopyFault(content []byte) {
	_, err := s.s3.CopyObject(s.t.Context(), &s3.CopyObjectInput{
		Bucket: aws.String(bucket), Key: aws.String("copy"), CopySource: aws.String(bucket + "/after"),
		ServerSideEncryption: types.ServerSideEncryptionAwsKms, SSEKMSKeyId: aws.String(alias),
	})
	if err != nil {
		s.t.Fatal(err)
	}
	if got, _ := s.get("copy"); bytes.Equal(got, content) {
		s.t.Error("CopyObject works: update the warning in " + page)
	}
}
