package main

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"net/url"
	"time"
)

// callerPolicy is a typical policy: a few statements, one of which allows the calls.
const callerPolicy = `{"Version":"2012-10-17","Statement":[
{"Sid":"OwnKeys","Effect":"Allow","Action":["iam:ListAccessKeys","iam:CreateAccessKey"],"Resource":"arn:aws:iam::*:user/${aws:username}"},
{"Sid":"Keys","Effect":"Allow","Action":["kms:Encrypt","kms:Decrypt","kms:ReEncrypt*","kms:GenerateDataKey*","kms:DescribeKey","kms:Sign","kms:Verify","kms:GenerateMac","kms:CreateKey",
"secretsmanager:CreateSecret","secretsmanager:GetSecretValue","secretsmanager:PutSecretValue","ssm:PutParameter","ssm:GetParameter"],"Resource":"*"}]}`

const trustPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":%q}}]}`

type credential struct{ AccessKeyId, SecretAccessKey, SessionToken string }

func (c credential) signer(region string) signer {
	return signer{c.AccessKeyId, c.SecretAccessKey, region, c.SessionToken}
}

// An identity collects the responses of IAM and STS.
type identity struct {
	User    string     `xml:"CreateUserResult>User>Arn"`
	Role    string     `xml:"CreateRoleResult>Role>Arn"`
	Key     credential `xml:"CreateAccessKeyResult>AccessKey"`
	Session credential `xml:"AssumeRoleResult>Credentials"`
}

// newIdentity creates a user or a role session with callerPolicy in root's account, and returns its
// client for each node.
func newIdentity(nodes []*client, root signer, kind string) (clients []*client, err error) {
	var id identity
	admin := nodes[0].as(root)
	name := []string{"bench"}
	err = errors.Join(
		id.query(admin, "iam", "CreateUser", url.Values{"UserName": name}),
		id.query(admin, "iam", "PutUserPolicy", url.Values{"UserName": name, "PolicyName": {"keys"}, "PolicyDocument": {callerPolicy}}),
		id.query(admin, "iam", "CreateAccessKey", url.Values{"UserName": name}),
	)
	key := id.Key
	if err == nil && kind == roleClient {
		err = id.assumeRole(admin)
		key = id.Session
	}
	for _, node := range nodes {
		c := node.as(key.signer(root.region))
		c.kind = kind
		clients = append(clients, c)
	}
	return clients, err
}

// assumeRole creates a role, and lets the user assume it.
func (id *identity) assumeRole(admin *client) error {
	name := []string{"bench"}
	trust := fmt.Sprintf(trustPolicy, id.User)
	err := errors.Join(
		id.query(admin, "iam", "CreateRole", url.Values{"RoleName": name, "AssumeRolePolicyDocument": {trust}}),
		id.query(admin, "iam", "PutRolePolicy", url.Values{"RoleName": name, "PolicyName": {"keys"}, "PolicyDocument": {callerPolicy}}),
	)
	if err != nil {
		return err
	}
	user := admin.as(id.Key.signer(admin.region))
	return id.query(user, "sts", "AssumeRole", url.Values{"RoleArn": {id.Role}, "RoleSessionName": name})
}

var queryVersions = map[string]string{"iam": "2010-05-08", "sts": "2011-06-15"}

// query calls IAM or STS, and adds the response to id.
func (id *identity) query(c *client, service, action string, form url.Values) error {
	form.Set("Action", action)
	form.Set("Version", queryVersions[service])
	headers := map[string]string{"content-type": "application/x-www-form-urlencoded; charset=utf-8"}
	answer, err := c.post(c.request(c.address, service, headers, []byte(form.Encode()), time.Now()))
	if err != nil {
		return fmt.Errorf("%s: %w", action, err)
	}
	return xml.Unmarshal(answer, id)
}

// as returns a client of the same node with another credential.
func (c *client) as(s signer) *client { return &client{signer: s, address: c.address, tls: c.tls} }

// newAccount is like newIdentity, in a new account.
func (s *subject) newAccount(ctx context.Context, p program, nodes []*client) ([]*client, error) {
	out, err := output(ctx, s.admin, p.path, "account", "create", "--json")
	if err != nil {
		return nil, err
	}
	var root credential
	if err := json.Unmarshal(out, &root); err != nil {
		return nil, err
	}
	return newIdentity(nodes, root.signer(nodes[0].region), p.client)
}
