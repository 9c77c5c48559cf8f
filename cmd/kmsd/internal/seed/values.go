package seed

import (
	"cmp"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/apis"
)

func (r *reader) secret(n *node) error {
	f := fieldsOf(n, "a secret", "name", "value", "binary", "key", "description", "tags", "region")
	c := &call{api: apis.SecretsManager, region: f.region(r.region), operation: "CreateSecret"}
	secret := f.required("name")
	if !fsm.ValidSecretName(secret) {
		f.failAt("name", "a secret's name has up to 512 letters, digits and characters of /_+=.@-")
	}
	r.define(f, name{"secret", c.region, secret})
	ids := newStream("secret", c.region, secret)
	c.preset.ID = ids.suffix()
	c.exists = func(view *fsm.View) bool { return found(view.Secret(r.account, c.region, secret)) }
	in := object{
		"Name": secret, "ClientRequestToken": ids.uuid(), "KmsKeyId": r.keyOf(f, c.region),
		"Description": f.text("description"), "Tags": f.tags("Key", "Value"),
	}
	switch {
	case f.has("value") && f.has("binary"):
		f.fail(f.node, "a secret has either a value or a binary")
	case f.has("binary"):
		in["SecretBinary"] = f.base64("binary")
	default:
		in["SecretString"] = f.required("value")
	}
	r.add(f, valueStage, c, in)
	return f.err
}

func (r *reader) parameter(n *node) error {
	f := fieldsOf(n, "a parameter", "name", "value", "type", "key", "tier", "description", "tags", "region")
	c := &call{api: apis.SSM, region: f.region(r.region), operation: "PutParameter"}
	parameter := f.required("name")
	r.define(f, name{"parameter", c.region, strings.TrimPrefix(strings.TrimSpace(parameter), "/")})
	kind := "String"
	if f.has("key") {
		kind = "SecureString"
	}
	r.add(f, valueStage, c, object{
		"Name": parameter, "Value": f.required("value"), "Type": cmp.Or(f.text("type"), kind), "KeyId": r.keyOf(f, c.region),
		"Tier": f.text("tier"), "Description": f.text("description"), "Tags": f.tags("Key", "Value"),
	})
	return f.err
}
