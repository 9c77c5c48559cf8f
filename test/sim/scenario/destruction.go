package main

import (
	cryptorand "crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// checkDestruction fails the run if something is destroyed while it has more than a day left by the true clock.
func (w *world) checkDestruction(kind, name string, left time.Duration) {
	if left > day {
		w.fail("destruction: the %s %s is gone %.2f days before its time", kind, name, left.Hours()/24)
	}
	w.result.Destroyed[kind]++
}

// An expiring resource is one that the cluster is to destroy at a date.
type expiring struct {
	kind, name string
	use        request // succeeds until then
	due        time.Time
	made       time.Duration
	mayStay    bool // the call that sets its date may have failed
}

// addExpiring creates one expiring resource of each kind. The cluster must be free of faults.
func (c *clients) addExpiring() {
	kinds := []func(days int) *expiring{c.expiringKey, c.expiringSecret, c.expiringParameter}
	if chance(0.25) { // the wrapping key takes long to generate
		kinds = append(kinds, c.expiringMaterial)
	}
	for _, create := range kinds {
		days := pick(7, 30, 7+rand.N(23))
		due := inDays(days)
		e := create(days)
		e.due, e.made, e.use.about = due, c.now(), "of "+e.name
		c.expiring = append(c.expiring, e)
	}
}

func inDays(n int) time.Time { return time.Now().Round(0).Add(time.Duration(n) * day) }

func (c *clients) expiringKey(days int) *expiring {
	key := c.newKey(newUUID())
	c.require("kms", "ScheduleKeyDeletion", object{"KeyId": key, "PendingWindowInDays": days})
	return &expiring{kind: "key", name: key, use: kmsRequest("DescribeKey", object{"KeyId": key})}
}

// tryScheduleDeletion may be called while clocks are wrong. The waiting period must hold all the same.
func (c *clients) tryScheduleDeletion(key string) {
	c.expiring = append(c.expiring, &expiring{
		kind: "key", name: key, use: kmsRequest("DescribeKey", object{"KeyId": key}), due: inDays(7), made: c.now(), mayStay: true,
	})
	c.call(kmsRequest("ScheduleKeyDeletion", object{"KeyId": key, "PendingWindowInDays": 7}))
}

func (c *clients) expiringSecret(days int) *expiring {
	const service = "secretsmanager"
	name := newUUID()
	c.require(service, "CreateSecret", object{"Name": name, "SecretString": "1", "ClientRequestToken": name})
	c.require(service, "DeleteSecret", object{"SecretId": name, "RecoveryWindowInDays": days})
	return &expiring{kind: "secret", name: name, use: request{service: service, operation: "DescribeSecret", input: object{"SecretId": name}}}
}

func (c *clients) expiringParameter(days int) *expiring {
	name := newUUID()
	policies := fmt.Sprintf(`[{"Type":"Expiration","Version":"1.0","Attributes":{"Timestamp":%q}}]`, inDays(days).Format(time.RFC3339))
	c.require("ssm", "PutParameter", object{"Name": name, "Type": "String", "Value": "1", "Tier": "Advanced", "Policies": policies})
	return &expiring{kind: "parameter", name: name, use: request{service: "ssm", operation: "GetParameter", input: object{"Name": name}}}
}

func (c *clients) expiringMaterial(days int) *expiring {
	key := c.require("kms", "CreateKey", object{"Description": newUUID(), "Origin": "EXTERNAL"}).text("KeyMetadata", "Arn")
	r := c.require("kms", "GetParametersForImport", object{"KeyId": key, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"})
	public := must(x509.ParsePKIXPublicKey(must(base64.StdEncoding.DecodeString(r.text("PublicKey"))))).(*rsa.PublicKey)
	material := fmt.Appendf(nil, "%-32s", c.newSecret("imported key material"))
	c.require("kms", "ImportKeyMaterial", object{
		"KeyId": key, "ImportToken": r.text("ImportToken"), "ValidTo": inDays(days).Unix(),
		"EncryptedKeyMaterial": must(rsa.EncryptOAEP(sha256.New(), cryptorand.Reader, public, material, nil)),
	})
	return &expiring{kind: "imported material", name: key, use: useKey(key, c.root)}
}

// checkExpiring checks that nothing is gone before its time. It must run before the true time jumps.
func (c *clients) checkExpiring() {
	c.expiring = slices.DeleteFunc(c.expiring, func(e *expiring) bool {
		gone := c.insist(e.use).outcome == refused
		if gone {
			c.checkDestruction(e.kind, e.name, time.Until(e.due))
		}
		return gone
	})
}

// awaitDestruction checks that the cluster destroys what is overdue, once the operator has agreed.
func (c *clients) awaitDestruction() {
	c.await(settleLimit, "scheduled work is not done", func() error {
		c.checkExpiring()
		i := slices.IndexFunc(c.expiring, func(e *expiring) bool { return !e.mayStay && time.Since(e.due) > day })
		if i < 0 {
			return nil
		}
		c.operator.resumeWork()
		return fmt.Errorf("the %s %s was due at %v", c.expiring[i].kind, c.expiring[i].name, c.expiring[i].due)
	})
}
