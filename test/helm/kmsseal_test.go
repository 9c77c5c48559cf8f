//go:build slow

package helm_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/internal/test/realcluster"
)

const (
	outerEndpoint = "https://" + hostIP + ":9400"
	outerFlags    = " --data outer --seal file:outer.key --seal-on-same-disk --cluster-listen 127.0.0.1:9500" +
		" --api-listen " + hostIP + ":9400 --api-advertise " + hostIP + ":9400"

	kmsSealValues = `bootstrap: false
seal: {kmsKey: %q}
envFrom: [{secretRef: {name: outer}}]
extraEnv: [{name: KMSD_API_CUSTODY, value: socket}, {name: AWS_CA_BUNDLE, value: /etc/outer/ca.pem}]
extraVolumes: [{name: outer-ca, secret: {secretName: outer-ca}}]
extraVolumeMounts: [{name: outer-ca, mountPath: /etc/outer, readOnly: true}]
`
)

// testMove restores a cluster from outside Kubernetes into a new namespace. That cluster is also
// the pods' seal.
func testMove(s *site) {
	var outer struct{ AccessKeyID, SecretAccessKey string }
	check(s.t, json.Unmarshal([]byte(s.sh("kmsd init --json"+outerFlags+" | tee recovery.txt")), &outer))
	server := exec.Command("sh", "-c", "exec "+binary+" server"+outerFlags)
	server.Dir, server.Env = s.shell.Dir, []string{}
	realcluster.StartDaemon(s.t, server)
	client := kms.New(kms.Options{
		BaseEndpoint: aws.String(outerEndpoint), Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider(outer.AccessKeyID, outer.SecretAccessKey, ""),
		HTTPClient:  &http.Client{Transport: &http.Transport{TLSClientConfig: trusting(s.shell.Dir + "/outer/api-ca.pem")}},
	})
	var key *kms.CreateKeyOutput
	realcluster.Until(s.t, "the outer cluster", func() bool {
		key, _ = client.CreateKey(context.Background(), &kms.CreateKeyInput{}) // it is nil after an error
		return key != nil
	})
	ciphertext := s.encryptWith(client)

	check(s.t, os.WriteFile(s.shell.Dir+"/values.yaml", fmt.Appendf(nil, kmsSealValues, *key.KeyMetadata.Arn), 0o600))
	s.sh(fmt.Sprintf(`kmsd backup create --data outer -o kmsd.backup
printf 'aws_access_key_id = %[1]s\naws_secret_access_key = %[2]s\n' >root.ini
printf 'AWS_ACCESS_KEY_ID=%[1]s\nAWS_SECRET_ACCESS_KEY=%[2]s\nAWS_ENDPOINT_URL_KMS=%[3]s\nAWS_EC2_METADATA_DISABLED=true\n' >outer.env
kubectl create namespace $NAMESPACE
kubectl config set-context --current --namespace $NAMESPACE
kubectl create secret generic outer --from-env-file outer.env
kubectl create secret generic outer-ca --from-file ca.pem=outer/api-ca.pem
helm install kmsd deploy/helm/kmsd --values values.yaml`, outer.AccessKeyID, outer.SecretAccessKey, outerEndpoint))
	for _, name := range []string{"kmsd-0", "kmsd-1", "kmsd-2"} {
		s.awaitLog(name, "creating a cluster is switched off")
	}
	s.follow("Restore from a backup")
	s.wantVoters(3)
	s.wantDecrypts(ciphertext)
	s.sh("kubectl exec kmsd-1 -- kmsd status | grep awskms")
	s.wantFailure("kubectl get secret kmsd-seal", "not found")
}
