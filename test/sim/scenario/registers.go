package main

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/server"
)

// The values of registers that hold a permission.
const (
	allowed = "allowed"
	revoked = "revoked"
)

// A register is a part of the state that clients write and read, such as a key's description or
// whether an access key works.
type register struct {
	name  string
	write func(value string) request
	read  request
	// parse returns the value that a response to read shows, or false if it makes no sense.
	parse func(*response) (string, bool)
	// written, if set, gets the response to each successful write.
	written func(value string, r *response)
	// harmless is an error code with which a write may be refused.
	harmless string

	initial    string // allowed, or else 0, after which the values count up
	writes     int
	seen       string // the value that was last read or acknowledged
	history    []operation
	staleReads []operation   // each begins at the last known proof of its node
	expired    time.Duration // the time before which unknown writes have expired
}

// next returns the value for the next write.
func (r *register) next() string {
	r.writes++
	switch {
	case r.initial != allowed:
		return strconv.Itoa(r.writes)
	case r.seen == allowed && chance(0.85): // otherwise a client that has missed a grant's ID learns it
		return revoked
	}
	return allowed
}

func (r *register) acknowledged(value string, response *response) {
	r.seen = value
	if r.written != nil {
		r.written(value, response)
	}
}

func (r *register) add(op operation) { r.history = append(r.history, op) }

func (c *clients) createRegisters() {
	c.registers = []*register{
		c.description(), c.secret(), c.parameter(), c.keyState(), c.accessKey(), c.userPolicy(), c.grant(),
	}
	if c.retires {
		c.registers = append(c.registers, c.retirement())
	}
	for _, r := range c.registers {
		r.seen = r.initial
	}
}

func (c *clients) newKey(description string) (arn string) {
	return c.require("kms", "CreateKey", object{"Description": description}).text("KeyMetadata", "Arn")
}

func (c *clients) newUser(name string) server.Credential {
	c.require("iam", "CreateUser", object{"UserName": name})
	r := c.require("iam", "CreateAccessKey", object{"UserName": name})
	credential := server.Credential{ID: r.element("AccessKeyId"), Secret: r.element("SecretAccessKey")}
	c.keepSecret("the secret access key of "+name, credential.Secret)
	return credential
}

// newSecret returns a random text that no file may contain.
func (w *world) newSecret(name string) string {
	secret := rand.Text()
	w.keepSecret(name, secret)
	return secret
}

// textAfter parses a response that has the value at a path, after a prefix.
func textAfter(prefix string, path ...string) func(*response) (string, bool) {
	return func(r *response) (string, bool) {
		if r.outcome != succeeded {
			return "", false
		}
		return strings.CutPrefix(r.text(path...), prefix)
	}
}

// revokedIf parses a response that shows a revoked permission by an error code.
func revokedIf(code string) func(*response) (string, bool) {
	return func(r *response) (string, bool) {
		if r.outcome == succeeded {
			return allowed, true
		}
		return revoked, r.code == code
	}
}

func choose[T any](value string, ifAllowed, ifRevoked T) T {
	if value == allowed {
		return ifAllowed
	}
	return ifRevoked
}

func kmsRequest(operation string, input object) request {
	return request{service: "kms", operation: operation, input: input}
}

// useKey is a call that shows whether a caller may use a key.
func useKey(key string, as server.Credential) request {
	return request{service: "kms", operation: "GenerateDataKey", input: object{"KeyId": key, "KeySpec": "AES_256"}, as: as}
}

func (c *clients) description() *register {
	key := c.newKey("0")
	return &register{
		name: "the description", initial: "0",
		write: func(value string) request {
			return kmsRequest("UpdateKeyDescription", object{"KeyId": key, "Description": value})
		},
		read:  kmsRequest("DescribeKey", object{"KeyId": key}),
		parse: textAfter("", "KeyMetadata", "Description"),
	}
}

func (c *clients) secret() *register {
	const service, name = "secretsmanager", "database"
	prefix := c.newSecret("a secret's value")
	c.require(service, "CreateSecret", object{"Name": name, "SecretString": prefix + "0", "ClientRequestToken": newUUID()})
	return &register{
		name: "the secret", initial: "0", harmless: "LimitExceededException",
		write: func(value string) request {
			input := object{"SecretId": name, "SecretString": prefix + value, "ClientRequestToken": newUUID()}
			return request{service: service, operation: "PutSecretValue", input: input}
		},
		read:  request{service: service, operation: "GetSecretValue", input: object{"SecretId": name}},
		parse: textAfter(prefix, "SecretString"),
	}
}

func (c *clients) parameter() *register {
	const service, name = "ssm", "password"
	prefix := c.newSecret("a parameter's value")
	input := func(value string) object {
		return object{"Name": name, "Type": "SecureString", "Value": prefix + value, "Overwrite": true}
	}
	c.require(service, "PutParameter", input("0"))
	return &register{
		name: "the parameter", initial: "0",
		write: func(value string) request {
			return request{service: service, operation: "PutParameter", input: input(value)}
		},
		read:  request{service: service, operation: "GetParameter", input: object{"Name": name, "WithDecryption": true}},
		parse: textAfter(prefix, "Parameter", "Value"),
	}
}

func (c *clients) keyState() *register {
	key := c.newKey("is disabled and enabled")
	return &register{
		name: "the key state", initial: allowed,
		write: func(value string) request {
			return kmsRequest(choose(value, "EnableKey", "DisableKey"), object{"KeyId": key})
		},
		read:  useKey(key, c.root),
		parse: revokedIf("DisabledException"),
	}
}

func putPolicy(user, value string) object {
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":%q,"Action":"kms:GenerateDataKey","Resource":"*"}]}`,
		choose(value, "Allow", "Deny"))
	return object{"UserName": user, "PolicyName": "keys", "PolicyDocument": policy}
}

func (c *clients) accessKey() *register {
	const user = "payments-app"
	key, credential := c.newKey("is used with an access key"), c.newUser(user)
	c.require("iam", "PutUserPolicy", putPolicy(user, allowed))
	return &register{
		name: "the access key", initial: allowed,
		write: func(value string) request {
			input := object{"UserName": user, "AccessKeyId": credential.ID, "Status": choose(value, "Active", "Inactive")}
			return request{service: "iam", operation: "UpdateAccessKey", input: input}
		},
		read:  useKey(key, credential),
		parse: revokedIf("UnrecognizedClientException"),
	}
}

func (c *clients) userPolicy() *register {
	const user = "billing-app"
	key, credential := c.newKey("is used under a policy"), c.newUser(user)
	c.require("iam", "PutUserPolicy", putPolicy(user, allowed))
	return &register{
		name: "the user's policy", initial: allowed,
		write: func(value string) request {
			return request{service: "iam", operation: "PutUserPolicy", input: putPolicy(user, value)}
		},
		read:  useKey(key, credential),
		parse: revokedIf("AccessDeniedException"),
	}
}

// grant is a register because a key has at most one grant with the same name and parameters.
func (c *clients) grant() *register {
	const user = "backup-app"
	key, credential := c.newKey("is used under a grant"), c.newUser(user)
	create := object{
		"KeyId": key, "Name": "backups", "Operations": []string{"GenerateDataKey"},
		"GranteePrincipal": "arn:aws:iam::" + account + ":user/" + user,
	}
	id := c.require("kms", "CreateGrant", create).text("GrantId")
	return &register{
		name: "the grant", initial: allowed, harmless: "NotFoundException",
		write: func(value string) request {
			if value == revoked {
				return kmsRequest("RevokeGrant", object{"KeyId": key, "GrantId": id})
			}
			return kmsRequest("CreateGrant", create)
		},
		written: func(value string, r *response) {
			if value == allowed {
				id = r.text("GrantId")
			}
		},
		read:  useKey(key, credential),
		parse: revokedIf("AccessDeniedException"),
	}
}
