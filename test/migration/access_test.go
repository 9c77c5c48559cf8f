//go:build slow

package migration

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const iamARN = "arn:aws:iam::" + realcluster.Account + ":"

// valueKeys has the secrets and parameters, each with its key. "" is the default key.
var valueKeys = map[string]string{
	"shop/db": "shop", "shop/api": "", "shop/stripe": "payments", "shop/admin": "shop",
	"/shop/token": "shop", "/shop/smtp": "", "/shop/iban": "payments",
}

// A user's IAM policy lets it read every value, and use its keys.
type user struct {
	name string
	keys []string
	// deniedKey and deniedSecret each add a Deny to that policy.
	deniedKey, deniedSecret string
	// cannotRead lists the values that it must be refused, and "rows" for all rows.
	cannotRead string
}

var bothKeys = []string{"shop", "payments"}

const (
	underShop     = "shop/db shop/admin /shop/token rows "
	underPayments = "shop/stripe /shop/iban "
	// grantedOrder is the one row that the user "grantee" can read.
	grantedOrder = firstQuietOrder + 7
)

var users = []user{
	{name: "shop", keys: bothKeys},
	{name: "no-key", cannotRead: underShop + underPayments},
	{name: "one-key", keys: []string{"shop"}, cannotRead: underPayments},
	{name: "iam-deny", keys: bothKeys, deniedKey: "payments", deniedSecret: "shop/db", cannotRead: underPayments + "shop/db"},
	{name: "key-policy-deny", keys: bothKeys, cannotRead: underShop},
	{name: "resource-policy-deny", keys: bothKeys, cannotRead: "shop/admin"},
	{name: "grantee", cannotRead: underShop + underPayments},
}

func statement(effect, resource string, actions ...string) input {
	return input{"Effect": effect, "Resource": resource, "Action": actions}
}

func statementFor(principal, effect, action string) input {
	s := statement(effect, "*", action)
	s["Principal"] = input{"AWS": iamARN + principal}
	return s
}

func (s *side) policy(statements ...input) string {
	text, err := json.Marshal(input{"Version": "2012-10-17", "Statement": statements})
	check(s.t, err)
	return string(text)
}

func (s *side) createUsers() {
	for _, u := range users {
		s.addUser(u.name)
	}
}

// grantAccess writes what the page leaves to the operator: IAM policies and grants, with this side's ARNs.
func (s *side) grantAccess() {
	for _, u := range users {
		statements := []input{statement("Allow", "*", "secretsmanager:GetSecretValue", "ssm:GetParameter")}
		for _, key := range u.keys {
			statements = append(statements, statement("Allow", s.key(key), "kms:Decrypt", "kms:GenerateDataKey"))
		}
		if u.deniedKey != "" {
			statements = append(statements, statement("Deny", s.key(u.deniedKey), "kms:*"))
		}
		if u.deniedSecret != "" {
			statements = append(statements, statement("Deny", "arn:aws:secretsmanager:*:*:secret:"+u.deniedSecret+"-??????", "*"))
		}
		s.call("iam:PutUserPolicy", input{"UserName": u.name, "PolicyName": "read", "PolicyDocument": s.policy(statements...)}, nil)
	}
	s.call("kms:CreateGrant", input{
		"KeyId": s.key("shop"), "GranteePrincipal": iamARN + "user/grantee", "Operations": []string{"Decrypt"},
		"Constraints": input{"EncryptionContextEquals": input{"order": fmt.Sprint(grantedOrder)}},
	}, nil)
}

// createValues creates the keys and values with their policies. Each value is at first its own name.
func (s *side) createValues() {
	for _, key := range bothKeys {
		s.cluster.NewKey("alias/" + key)
	}
	policy := s.policy(statementFor("root", "Allow", "kms:*"), statementFor("user/key-policy-deny", "Deny", "kms:Decrypt"))
	s.call("kms:PutKeyPolicy", input{"KeyId": s.key("shop"), "Policy": policy}, nil)
	for name := range valueKeys {
		s.put(name, name)
	}
	policy = s.policy(statementFor("user/resource-policy-deny", "Deny", "secretsmanager:GetSecretValue"))
	s.call("secretsmanager:PutResourcePolicy", input{"SecretId": "shop/admin", "ResourcePolicy": policy}, nil)
}

func isParameter(name string) bool { return strings.HasPrefix(name, "/") }

func (s *side) put(name, value string) {
	kind := "secret"
	if isParameter(name) {
		kind = "parameter"
	}
	command := fmt.Sprintf("printf %s | kmsd %s put %s", value, kind, name)
	if key := valueKeys[name]; key != "" {
		command += " --key " + key
	}
	s.cluster.Run("sh", "-c", command)
}

func (s *side) get(user, name string) (string, error) {
	var out struct {
		SecretString string
		Parameter    struct{ Value string }
	}
	if isParameter(name) {
		err := s.callAs(user, "ssm:GetParameter", input{"Name": name, "WithDecryption": true}, &out)
		return out.Parameter.Value, err
	}
	err := s.callAs(user, "secretsmanager:GetSecretValue", input{"SecretId": name}, &out)
	return out.SecretString, err
}

// wantAccess tries every user with every value, a file, and every order that existed before the move.
func (s *shop) wantAccess(at *side) {
	s.wantProgramAccess(at)
	for _, u := range users {
		refused := strings.Fields(u.cannotRead)
		for name, want := range s.values {
			got, err := at.get(u.name, name)
			s.wantDecision(fmt.Sprint(u.name, " reads ", name, " at ", at.name), err, !slices.Contains(refused, name))
			if err == nil && got != want {
				s.Fatalf("%s at %s is %q, want %q", name, at.name, got, want)
			}
		}
		s.wantFileAccess(at, u.name, !slices.Contains(refused, "rows"))
		for _, db := range databases {
			rows := s.rows(db)
			for order := int64(firstOrder); order <= lastOrder; order++ {
				granted := u.name == "grantee" && order == grantedOrder
				_, err := rows[order].read(at, u.name)
				s.wantDecision(fmt.Sprint(u.name, " reads order ", order, " at ", at.name), err, granted || !slices.Contains(refused, "rows"))
			}
		}
	}
}

// wantFileAccess tries the first file, which is under the key of the rows.
func (s *shop) wantFileAccess(at *side, user string, allowed bool) {
	s.write("user.config", at.profile(user))
	decrypt := `set -- *.enc; AWS_CONFIG_FILE=user.config kmsd decrypt "$1" --profile ` + at.name
	if allowed {
		s.wantOutput(decrypt, s.run(`set -- *.enc; printf %s "$1"`))
	} else {
		s.wantFailure(decrypt, "no permission")
	}
}

// wantDecision accepts no other error in place of a denial.
func (s *shop) wantDecision(what string, err error, allowed bool) {
	refusal, answered := errors.AsType[smithy.APIError](err)
	denied := answered && refusal.ErrorCode() == "AccessDeniedException"
	if allowed && err != nil {
		s.Fatalf("%s: %v", what, err)
	}
	if !allowed && !denied {
		s.Fatalf("%s: got %v, want a denial", what, err)
	}
}
