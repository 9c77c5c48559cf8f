//go:build slow

package helm_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const (
	outerEndpoint = "https://" + hostIP + ":9400"
	outerFlags    = " --data outer --seal file:outer.key --seal-on-same-disk --cluster-listen 127.0.0.1:9500" +
		" --api-listen " + hostIP + ":9400 --api-advertise " + hostIP + ":9400"

	// bucketFlags are those of the page's installation.
	bucketFlags = "--set backup.url=s3://example-backups/kmsd --set 'envFrom[0].secretRef.name=kmsd-bucket'"

	outsideValues = `seal: {kmsKey: %q}
backup: {url: "s3://` + bucket.Name + `/kmsd"}
envFrom: [{secretRef: {name: outer}}]
extraEnv: [{name: AWS_CA_BUNDLE, value: /etc/outer/ca.pem}, {name: KMSD_BACKUP_WITHIN, value: 1m}]
extraVolumes: [{name: outer-ca, secret: {secretName: outer-ca}}]
extraVolumeMounts: [{name: outer-ca, mountPath: /etc/outer, readOnly: true}]
`
	// outsideSecrets creates the Secrets that those values name.
	outsideSecrets = `kubectl create secret generic outer --from-env-file outer.env
kubectl create secret generic outer-ca --from-file ca.pem=outer-ca.pem`
)

// An outerCluster runs outside Kubernetes. Its directory has recovery.txt and the data directory outer.
type outerCluster struct {
	AccessKeyID, SecretAccessKey string
	dir                          string
	client                       *kms.Client
	backingUp                    sync.Mutex // a node writes one backup at a time
}

// startOuterCluster runs a cluster on a site's workstation.
func startOuterCluster(s *site) *outerCluster {
	o := &outerCluster{dir: s.shell.Dir}
	check(s.t, json.Unmarshal([]byte(s.sh("kmsd init --json"+outerFlags+" | tee recovery.txt")), o))
	server := exec.Command("sh", "-c", "exec "+binary+" server"+outerFlags)
	server.Dir, server.Env = o.dir, []string{}
	realcluster.StartDaemon(s.t, server)
	o.client = kms.New(kms.Options{
		BaseEndpoint: aws.String(outerEndpoint), Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider(o.AccessKeyID, o.SecretAccessKey, ""),
		HTTPClient:  &http.Client{Transport: &http.Transport{TLSClientConfig: trusting(o.dir + "/outer/api-ca.pem")}},
	})
	realcluster.Until(s.t, "the outer cluster", func() bool {
		_, err := o.client.ListKeys(s.t.Context(), &kms.ListKeysInput{})
		return err == nil
	})
	return o
}

func (s *site) newOuterKey() (arn string) {
	key, err := s.outer.client.CreateKey(s.t.Context(), &kms.CreateKeyInput{})
	check(s.t, err)
	return *key.KeyMetadata.Arn
}

// writeBucketVariables writes the file that the page's installation reads. Those credentials are unknown to kmsd.
func (s *site) writeBucketVariables() {
	env := []string{
		"AWS_ACCESS_KEY_ID=" + bucket.AccessKeyID, "AWS_SECRET_ACCESS_KEY=bucket-secret", "AWS_REGION=us-east-1",
		"AWS_ENDPOINT_URL_S3=" + s.serveBucket(), "AWS_EC2_METADATA_DISABLED=true",
	}
	check(s.t, os.WriteFile(s.shell.Dir+"/bucket.env", []byte(strings.Join(env, "\n")), 0o600))
}

// omitBucket makes the page's installation use other flags in place of those for its bucket.
func (s *site) omitBucket(flags string) {
	s.shell.Replace = append([]string{bucketFlags, flags}, s.shell.Replace...)
}

// serveBucket returns the URL of a store that takes the outer cluster's access key, as S3 and AWS KMS take the same one.
func (s *site) serveBucket() string {
	listener, err := net.Listen("tcp", hostIP+":0")
	check(s.t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), s.outer.AccessKeyID, bucket.AccessKeyID, 1))
		s.bucket.ServeHTTP(w, r)
	})}
	go server.Serve(listener) //nolint:errcheck // the pods report a failure
	s.t.Cleanup(func() { server.Close() })
	return "http://" + listener.Addr().String()
}

// writeOutsideValues writes values.yaml with a KMS seal and a bucket, and the files for outsideSecrets.
func (s *site) writeOutsideValues() (sealKey string) {
	sealKey = s.newOuterKey()
	check(s.t, os.WriteFile(s.shell.Dir+"/values.yaml", fmt.Appendf(nil, outsideValues, sealKey), 0o600))
	env := []string{
		"AWS_ACCESS_KEY_ID=" + s.outer.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + s.outer.SecretAccessKey, "AWS_REGION=us-east-1",
		"AWS_ENDPOINT_URL_KMS=" + outerEndpoint, "AWS_ENDPOINT_URL_S3=" + s.serveBucket(), "AWS_EC2_METADATA_DISABLED=true",
	}
	check(s.t, os.WriteFile(s.shell.Dir+"/outer.env", []byte(strings.Join(env, "\n")), 0o600))
	s.sh("cp " + s.outer.dir + "/outer/api-ca.pem outer-ca.pem")
	return sealKey
}

// installWithOutsideValues gives the pods credentials that their own cluster does not know.
func (s *site) installWithOutsideValues() {
	s.writeOutsideValues()
	s.omitBucket("--values values.yaml")
	s.install(outsideSecrets, "")
}

// awaitBackupOf waits until a backup in the bucket has a key.
func (s *site) awaitBackupOf(key string) {
	s.t.Helper()
	seen := map[string]bool{}
	realcluster.Until(s.t, "an automatic backup", func() bool {
		return slices.ContainsFunc(s.bucket.Keys(), func(name string) bool {
			if seen[name] || !strings.HasSuffix(name, ".backup") {
				return false
			}
			seen[name] = true
			backup := s.bucket.Object(name)
			if backup == nil { // a newer one has just replaced it
				return false
			}
			check(s.t, os.WriteFile(s.shell.Dir+"/bucket.backup", backup, 0o600))
			return strings.Contains(s.sh("kmsd backup verify bucket.backup --list --recovery-identity recovery.txt"), path.Base(key))
		})
	})
}

func (s *site) removeObject(key string) {
	request := httptest.NewRequest(http.MethodDelete, "/"+bucket.Name+"/"+key, nil)
	request.Header.Set("Authorization", "Credential="+bucket.AccessKeyID+"/")
	s.bucket.ServeHTTP(httptest.NewRecorder(), request)
}
