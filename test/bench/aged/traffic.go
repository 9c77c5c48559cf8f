package main

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/bench/internal/node"
)

// The traffic uses the first trafficKeys keys of the first account. Key 0 gets busyPercent of the
// calls, and the last one only those that callRareKey makes.
const (
	trafficKeys = 200
	busyPercent = 30
	// clusterKeys is the size of a state that has those keys.
	clusterKeys = trafficKeys * node.Accounts
)

var (
	busyKey = keyARN(0)
	rareKey = keyARN(trafficKeys - 1)
)

var userAgents = []string{
	"aws-sdk-go-v2/1.41.0 ua/2.1 os/linux lang/go#1.26.0 md/GOOS#linux md/GOARCH#amd64 api/kms#1.49.0 m/E,k",
	"Boto3/1.42.0 md/Botocore#1.42.0 ua/2.1 os/linux#6.12.0 md/arch#x86_64 lang/python#3.13.1 md/pyimpl#CPython cfg/retry-mode#legacy Botocore/1.42.0",
	"aws-sdk-java/2.40.0 md/io#sync md/http#Apache ua/2.1 api/KMS#2.40.x os/Linux#6.12.0 lang/java#21.0.5 md/OpenJDK_64-Bit_Server_VM#21.0.5 m/D,k",
}

func keyARN(i int) string {
	return fmt.Sprintf("arn:aws:kms:%s:%s:key/%s", node.Region, node.AccountID(0), node.KeyID(i*node.Accounts))
}

func roleName(i int) string { return fmt.Sprint("orders-service-", i) }
func roleARN(i int) string  { return "arn:aws:iam::" + node.AccountID(0) + ":role/" + roleName(i) }

// A traffic makes the calls of applications: role sessions that use a new encryption context for each object.
type traffic struct {
	node     *node.Node
	sessions []*node.Client
	random   *rand.Rand
}

func newTraffic(n *node.Node, roles, sessions int) (*traffic, error) {
	t := &traffic{node: n, random: rand.New(rand.NewPCG(1, 0))}
	for i := range roles {
		if err := t.createRole(i); err != nil {
			return nil, err
		}
	}
	for i := range sessions {
		if err := t.assumeRole(i % roles); err != nil {
			return nil, err
		}
	}
	return t, nil
}

func (t *traffic) createRole(i int) error {
	const access = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:*","Resource":"*"}]}`
	trust := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + node.AccountID(0) + `"},"Action":"sts:AssumeRole"}]}`
	name := []string{roleName(i)}
	if err := t.node.Client.Query("iam", "CreateRole", url.Values{"RoleName": name, "AssumeRolePolicyDocument": {trust}}, new(struct{})); err != nil {
		return err
	}
	return t.node.Client.Query("iam", "PutRolePolicy", url.Values{"RoleName": name, "PolicyName": {"keys"}, "PolicyDocument": {access}}, new(struct{}))
}

func (t *traffic) assumeRole(i int) error {
	var out struct {
		ID     string `xml:"AssumeRoleResult>Credentials>AccessKeyId"`
		Secret string `xml:"AssumeRoleResult>Credentials>SecretAccessKey"`
		Token  string `xml:"AssumeRoleResult>Credentials>SessionToken"`
	}
	name := fmt.Sprintf("%s-%010x", roleName(i), t.random.Uint64()>>24) // like that of a pod
	err := t.node.Client.Query("sts", "AssumeRole", url.Values{"RoleArn": {roleARN(i)}, "RoleSessionName": {name}}, &out)
	who := aws.Credentials{AccessKeyID: out.ID, SecretAccessKey: out.Secret, SessionToken: out.Token}
	t.sessions = append(t.sessions, t.node.Client.As(who, userAgents[i%len(userAgents)]))
	return err
}

// callsPerObject is the number of calls that useKey makes.
const callsPerObject = 3

// useKey calls Encrypt, GenerateDataKey and Decrypt for a new object.
func (t *traffic) useKey(session *node.Client, key string) error {
	type object = map[string]any
	context := object{"tenant": fmt.Sprint("tenant-", t.random.IntN(1000)), "object": "orders/" + service.NewUUID()}
	var out struct{ CiphertextBlob []byte }
	if err := session.KMS("Encrypt", object{"KeyId": key, "EncryptionContext": context, "Plaintext": []byte("x")}, &out); err != nil {
		return err
	}
	if err := session.KMS("GenerateDataKey", object{"KeyId": key, "EncryptionContext": context, "KeySpec": "AES_256"}, &out); err != nil {
		return err
	}
	return session.KMS("Decrypt", object{"CiphertextBlob": out.CiphertextBlob, "EncryptionContext": context}, &out)
}

// run lets every session use the busy key, and then random sessions use random keys. It returns the
// calls' records in random order, because real calls on an object are not consecutive.
func (t *traffic) run(calls int) ([][]byte, error) {
	for i := range calls / callsPerObject {
		session, key := t.sessions[t.random.IntN(len(t.sessions))], busyKey
		if i < len(t.sessions) {
			session = t.sessions[i]
		} else if t.random.IntN(100) >= busyPercent {
			key = keyARN(1 + t.random.IntN(trafficKeys-2))
		}
		if err := t.useKey(session, key); err != nil {
			return nil, err
		}
	}
	records, err := t.records()
	t.random.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })
	return records, err
}

// callRareKey returns the record of a call on that key.
func (t *traffic) callRareKey() ([]byte, error) {
	if err := t.useKey(t.sessions[0], rareKey); err != nil {
		return nil, err
	}
	records, err := t.records()
	if err != nil {
		return nil, err
	}
	return records[len(records)-1], nil
}

// records returns the lines of the sessions' calls from the node's log.
func (t *traffic) records() (lines [][]byte, err error) {
	log := store.NewReader(auditDir(t.node), 0)
	defer log.Close()
	for {
		line, _, err := log.Next()
		if err == io.EOF {
			return lines, nil
		}
		if err != nil {
			return nil, err
		}
		if bytes.Contains(line, []byte(`"type":"AssumedRole"`)) {
			lines = append(lines, bytes.Clone(line))
		}
	}
}

func auditDir(n *node.Node) string { return filepath.Join(n.Data, "audit") }
