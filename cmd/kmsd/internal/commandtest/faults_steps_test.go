package commandtest

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// This file has the preparations and results of serverCommands that take more than a line.

func writeKeyMaterial(s *faultSite) { s.write("material", strings.Repeat("1f", 32)) }

func createLockedKey(s *faultSite) {
	const policy = `{"Statement":{"Effect":"Allow","Principal":{"AWS":"$OWNER"},"Action":"kms:DescribeKey","Resource":"*"}}`
	steps("kms:CreateKey BypassPolicyLockoutSafetyCheck=true Policy="+policy, "key reset-agreement $KEY")(s)
}

func fileIsRewrapped(s *faultSite) bool {
	output, succeeded := s.command(commandRow{line: "decrypt --key $KEY $DIR/encrypted"}, s.proxyURL)
	return succeeded && output == s.vars["N"]
}

func actAsAge(s *faultSite) {
	recipient := s.do("age recipient --key shop")
	input := "-> add-recipient " + recipient + "\n-> wrap-file-key\n" + strings.Repeat("A", 22) + "\n-> done\n\n"
	s.stdin = func() io.Reader { return io.MultiReader(strings.NewReader(input), ageReplies{s.printed}) }
}

// ageReplies answers the plugin's latest message, which at random is one that age does not support.
type ageReplies struct{ plugin *stoppingWriter }

func (a ageReplies) Read(p []byte) (int, error) {
	messages := strings.Split(string(a.plugin.Bytes()), "-> ")
	if strings.HasPrefix(messages[len(messages)-1], "grease") {
		return copy(p, "-> unsupported\n\n"), nil
	}
	return copy(p, "-> ok\n\n"), nil
}

func valuesAreMoved(s *faultSite) bool {
	s.do("kms:DisableKey KeyId=$KEY")
	defer s.do("kms:EnableKey KeyId=$KEY")
	return secretIsStored(s) && parameterIsStored(s)
}

// fillSource stores two versions of a value in another Region, for the profile "source".
func fillSource(put string) func(*faultSite) {
	return func(s *faultSite) {
		writeSourceProfile(s)
		putTwoVersions(s, put+" --region eu-west-2")
	}
}

func fillSourceKey(s *faultSite) {
	writeSourceProfile(s)
	s.do(stepKey + " --region eu-west-2")
}

func writeSourceProfile(s *faultSite) {
	s.write("config", fmt.Sprintf("[profile source]\nregion=eu-west-2\nendpoint_url=https://%s\nca_bundle=%s\naws_access_key_id=%s\naws_secret_access_key=%s\n",
		s.api, s.created.CAFile, s.created.AccessKeyID, s.created.SecretAccessKey))
}

func putTwoVersions(s *faultSite, put string) {
	for _, value := range []string{"old", "$N"} {
		s.write("text", value)
		s.do(put)
		time.Sleep(time.Millisecond)
	}
}

func actAsVault(s *faultSite) {
	// One response serves as the mount, the list and the secret.
	response := s.expand(`{"data":{"keys":["$N"],"path":"kv/","type":"kv"}}`)
	s.env["VAULT_TOKEN"] = "token"
	s.env["VAULT_ADDR"] = s.serveHTTP("127.0.0.1:0", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, response) }))
}

func appLacksShop(s *faultSite) bool {
	_, err := s.call(aws.Credentials{AccessKeyID: s.vars["ID"], SecretAccessKey: s.vars["SECRET"]}, "kms:Encrypt KeyId=alias/shop Plaintext=eA==")
	return transport.Code(err) == "AccessDeniedException"
}

func beginAppRotation(s *faultSite) {
	s.remember(s.do(stepApp))
	s.do("app rotate $N")
}

// storeEarlierApp creates an application whose policy is outdated.
func storeEarlierApp(s *faultSite) {
	text, err := os.ReadFile("../../../../wire/apis/rights/testdata/editions/writer-2.json")
	s.check(err)
	s.do(stepApp)
	s.do("iam:CreatePolicyVersion PolicyArn=arn:aws:iam::$OWNER:policy/kmsd-app/kmsd-app-$N SetAsDefault=true PolicyDocument=" +
		strings.ReplaceAll(string(text), "\n", ""))
}

func onlyOldKeyRemains(s *faultSite) bool {
	return strings.Count(s.do("iam:ListAccessKeys UserName=$N"), "<AccessKeyId>") == 1 && !keyIsRevoked(s)
}

// addKMIPKeyPair creates a client with two key pairs, and sets PAIR to the fingerprint of the first.
func addKMIPKeyPair(s *faultSite) {
	steps(stepKMIP, "kmip client renew $N --new-key --key-type ecdsa --out $DIR/next")(s)
	path := s.expand("$DIR/client/client.pem")
	pair, err := tls.LoadX509KeyPair(path, path)
	s.check(err)
	s.vars["PAIR"] = fmt.Sprintf("%x", sha256.Sum256(pair.Leaf.RawSubjectPublicKeyInfo))
}

// kmipClientIsIn holds if a directory has a key pair that the cluster knows, of a client whose role has its policy.
func kmipClientIsIn(dir string) condition {
	return func(s *faultSite) bool {
		path := s.expand("$DIR/" + dir + "/client.pem")
		pair, err := tls.LoadX509KeyPair(path, path)
		if err != nil {
			return false
		}
		fingerprint := fmt.Sprintf("%x", sha256.Sum256(pair.Leaf.RawSubjectPublicKeyInfo))
		return allOf(shows("GET /v1/kmip/clients", `role/kmip-$N"[^\]]*`+fingerprint), shows("iam:ListRolePolicies RoleName=kmip-$N", ">kmip<"))(s)
	}
}

// beginStoreRotation gives a key store a second credential, and uses that as AWS KMS would.
func beginStoreRotation(s *faultSite) {
	steps(askShop, stepXKS)(s)
	store := &externalStore{t: s.t, addr: s.api, http: &http.Client{Transport: s.proxy.transport}}
	store.KeyStoreCredential = s.newKeyStore("xks", "rotate", s.vars["N"])
	store.ask("/health", "")
}

func typeRootKey(s *faultSite) {
	s.stdin = func() io.Reader {
		return strings.NewReader(s.created.AccessKeyID + "\n" + s.created.SecretAccessKey + "\n")
	}
}

func closeAccountWithSecret(s *faultSite) {
	s.remember(s.do(stepAccount))
	s.useKey(s.vars["ID"], s.vars["SECRET"])
	s.do(stepSecret)
	s.asRoot()
	s.do("account close $ACCOUNT --yes")
}

// renewRootKey uses the admin socket, because the previous attempt has revoked the root user's key.
func renewRootKey(s *faultSite) {
	output, _ := s.command(commandRow{line: "root-credential reset --yes --json --data $DATA"}, "")
	s.remember(output)
	s.created.AccessKeyID, s.created.SecretAccessKey = s.vars["ID"], s.vars["SECRET"]
	s.asRoot()
}

func (s *faultSite) addMember() *testNode {
	n := s.neighbor()
	token := regexp.MustCompile(`kmsd1\.\S+`).FindString(s.do("token create"))
	if got := n.join(token, s.clusterAddr); got.code != cli.ExitOK {
		s.t.Fatalf("join: %+v", got)
	}
	n.serve(networkCustody)
	var status struct{ NodeID string }
	s.check(json.Unmarshal([]byte(n.ask("status", "--json").out), &status))
	s.vars["MEMBER"] = status.NodeID
	return n
}

func addRunningMember(s *faultSite) { s.target = s.addMember().api }

func addAuditCopy(s *faultSite) {
	s.addMember()
	time.Sleep(5 * time.Second)
}

func addDeadMember(s *faultSite) {
	s.addMember().stop()
	time.Sleep(15 * time.Second)
}

// loseParameter deletes a parameter with two versions after a backup.
func loseParameter(s *faultSite) {
	s.vars["ARN"] = s.expand("arn:aws:ssm:" + testRegion + ":$OWNER:parameter/$N")
	putTwoVersions(s, stepParameter)
	steps(stepBackup, "ssm:DeleteParameter Name=/$N", "restore-agreement $ARN")(s)
}

// revertDisk restarts the node from a copy of its disk that lacks a parameter of the backup.
func revertDisk(s *faultSite) {
	follow := func() { // the node has a new port
		s.target = s.api
		s.proxy.arm(s.api, "", 0)
	}
	revert := (&forkNode{testNode: s.testNode}).image()
	follow()
	putTwoVersions(s, stepParameter)
	s.do(stepBackup)
	s.check(os.RemoveAll(revert()))
	follow()
}

func newBackupRecipient(s *faultSite) {
	identity, err := age.GenerateHybridIdentity()
	s.check(err)
	s.vars["RECIPIENT"] = identity.Recipient().String()
}

func (s *faultSite) cryptsetup(line string) string {
	const program = "/usr/sbin/cryptsetup"
	if _, err := os.Stat(program); err != nil {
		testhost.Lacks(s.t, "cryptsetup")
	}
	output, err := exec.Command(program, strings.Fields(s.expand(line))...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("cryptsetup %s: %v: %s", line, err, output)
	}
	return string(output)
}

func enrollVolume(s *faultSite) {
	s.write("crypttab", "data $DIR/volume none\n")
	s.write("volume", "")
	s.check(os.Truncate(s.expand("$DIR/volume"), 4<<20))
	s.cryptsetup("luksFormat -q --type luks2 --pbkdf pbkdf2 --pbkdf-force-iterations 1000 --luks2-keyslots-size 1m $DIR/volume $DIR/text")
	steps("disk enroll $DIR/volume --key shop --passphrase-file $DIR/text --crypttab $DIR/crypttab", stepKey)(s)
}

// volumeIsRekeyed also fails the test if KMS no longer unlocks the volume.
func volumeIsRekeyed(s *faultSite) bool {
	s.do("disk key $DIR/volume")
	header := s.cryptsetup("luksDump --dump-json-metadata $DIR/volume")
	return strings.Count(header, "arn:aws:kms") == 1 && strings.Contains(header, filepath.Base(s.vars["KEY"]))
}

// actAsSystemd makes standard input a connection that asks for the key of a volume.
func actAsSystemd(s *faultSite) {
	enrollVolume(s)
	s.stdin = func() io.Reader {
		address := &net.UnixAddr{Name: fmt.Sprintf("@%x", rand.Uint64())}
		l, err := net.ListenUnix("unix", address)
		s.check(err)
		defer l.Close()
		client, err := net.DialUnix("unix", &net.UnixAddr{Name: address.Name + "/cryptsetup/data"}, address)
		s.check(err)
		conn, err := l.AcceptUnix()
		s.check(err)
		defer conn.Close()
		file, err := conn.File()
		s.check(err)
		s.t.Cleanup(func() { s.check(errors.Join(client.Close(), file.Close())) })
		return file
	}
}
