//go:build slow

package helm_test

import "github.com/aws/aws-sdk-go-v2/service/kms"

// testMove restores a cluster from outside Kubernetes into a new namespace. That cluster is also
// the pods' seal.
func testMove(s *site) {
	sealKey := s.writeOutsideValues()
	ciphertext := s.copyOuterCluster()
	s.sh(`kubectl create namespace $NAMESPACE
kubectl config set-context --current --namespace $NAMESPACE
` + outsideSecrets + `
helm install kmsd deploy/helm/kmsd --values values.yaml --set bootstrap=false`)
	s.restoreIntoNewNamespace()
	s.wantDecrypts(ciphertext)
	s.sh("kubectl exec kmsd-1 -- kmsd status | grep awskms")
	s.wantFailure("kubectl get secret kmsd-seal", "not found")
	s.checkLostKMSKey(sealKey, ciphertext)
}

// copyOuterCluster gives the workstation that cluster's backup, identity and root credential. It returns a
// ciphertext under a key in the backup.
func (s *site) copyOuterCluster() (ciphertext []byte) {
	s.outer.backingUp.Lock()
	defer s.outer.backingUp.Unlock()
	ciphertext = s.encryptWith(s.outer.client)
	s.sh(`cp ` + s.outer.dir + `/recovery.txt .
kmsd backup create --data ` + s.outer.dir + `/outer -o kmsd.backup
printf 'aws_access_key_id = %s\naws_secret_access_key = %s\n' ` + s.outer.AccessKeyID + " " + s.outer.SecretAccessKey + ` >root.ini`)
	return ciphertext
}

// restoreIntoNewNamespace follows the page once the pods wait for a restore.
func (s *site) restoreIntoNewNamespace() {
	for _, name := range []string{"kmsd-0", "kmsd-1", "kmsd-2"} {
		s.awaitLog(name, "creating a cluster is switched off")
	}
	s.follow("Restore from a backup")
	s.wantVoters(3)
}

// checkLostKMSKey replaces the seal as doctor advises, while the cluster serves.
func (s *site) checkLostKMSKey(sealKey string, ciphertext []byte) {
	_, err := s.outer.client.DisableKey(s.t.Context(), &kms.DisableKeyInput{KeyId: &sealKey})
	check(s.t, err)
	s.awaitAdvice("kmsd-1", "", "restore-seal")
	old := s.current()
	s.whileServing(ciphertext, func() {
		s.followAdvice(s.awaitAdvice("kmsd-1", "--gone seal", "replace-seal"), "NEW-KEY-ARN", s.newOuterKey())
		s.wantVoters(3)
	})
	s.wantReplaced(old)
	s.awaitAdvice("kmsd-1", "--gone seal", "")
}
