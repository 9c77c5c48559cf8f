package seed

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/keyfile"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis"
)

const aliasPrefix = "alias/"

// aliasName adds the prefix, which is optional in the file.
func aliasName(text string) string { return aliasPrefix + strings.TrimPrefix(text, aliasPrefix) }

func (r *reader) key(n *node) error {
	f := fieldsOf(n, "a key", "alias", "id", "spec", "usage", "material", "description", "policy", "tags", "region")
	c := &call{api: apis.KMS, region: f.region(r.region), operation: "CreateKey", spec: specOf(f)}
	id := keyID(f, c.region)
	if f.has("alias") {
		r.addAlias(f, c.region, f.required("alias"), id)
	}
	r.define(f, name{"key ID", "", id})
	r.keys[name{"", c.region, id}], c.preset.ID = id, id
	c.prepare = c.prepareKey
	c.exists = func(view *fsm.View) bool { return found(view.Key(c.region, id)) }
	if f.has("material") && f.err == nil {
		c.preset.Secret, c.preset.Public = materialOf(f, c.spec)
	}
	r.add(f, keyStage, c, object{
		"KeySpec": string(c.spec), "KeyUsage": cmp.Or(f.text("usage"), defaultUsage(c.spec)),
		"Description": f.text("description"), "Policy": f.policy("policy"), "Tags": f.tags("TagKey", "TagValue"),
		"MultiRegion": strings.HasPrefix(id, "mrk-"),
	})
	return f.err
}

func keyID(f *fields, region string) string {
	id := f.text("id")
	switch {
	case !f.has("id") && !f.has("alias"):
		f.fail(f.node, "a key needs an alias or an id")
	case !f.has("id"):
		return newStream("key", region, aliasName(f.text("alias"))).uuid()
	case !awstypes.ValidKeyID(id):
		f.failAt("id", "id must be a UUID in lowercase, or mrk- and 32 hexadecimal digits")
	}
	return id
}

func specOf(f *fields) awstypes.KeySpec {
	spec := cmp.Or(awstypes.KeySpec(f.text("spec")), awstypes.SymmetricDefault)
	if derivations[spec] == nil {
		f.failAt("spec", "spec must be one of %s", slices.Sorted(maps.Keys(derivations)))
	}
	return spec
}

func defaultUsage(spec awstypes.KeySpec) string {
	switch {
	case spec == awstypes.SymmetricDefault:
		return string(awstypes.EncryptDecrypt)
	case strings.HasPrefix(string(spec), "HMAC_"):
		return string(awstypes.GenerateVerifyMac)
	case strings.HasPrefix(string(spec), "ML_KEM_"):
		return string(awstypes.EncapsulateDecapsulate)
	}
	return string(awstypes.SignVerify)
}

// materialOf reads key material that the file provides.
func materialOf(f *fields, spec awstypes.KeySpec) (secret, public []byte) {
	var material []byte
	needsPrivateKey := spec.Asymmetric() && spec.Imports()
	if needsPrivateKey || strings.Contains(f.text("material"), "-----BEGIN") {
		material = privateKeyIn(f)
	} else {
		material = f.base64("material")
	}
	secret, public, err := openMaterial(spec, material)
	if err != nil {
		f.failAt("material", "material is not a key of spec %s, which needs %s", spec, materialForm(spec))
	}
	return secret, public
}

func materialForm(spec awstypes.KeySpec) string {
	switch {
	case spec == awstypes.SymmetricDefault:
		return "32 bytes in base64"
	case !spec.Asymmetric():
		return "at least as many bytes as its hash has, in base64"
	case !spec.Imports():
		return "its seed in base64"
	}
	return "a private key of that type and size, as PEM or as PKCS #8 in base64"
}

// privateKeyIn returns the material's private key as PKCS #8.
func privateKeyIn(f *fields) []byte {
	_, key, err := keyfile.Private([]byte(f.text("material")))
	if err != nil {
		f.failAt("material", "material has no usable private key (write PEM after material: |): %v", err)
	}
	return key
}

func (r *reader) alias(n *node) error {
	f := fieldsOf(n, "an alias", "name", "key", "region")
	region, alias := f.region(r.region), f.required("name")
	f.required("key")
	r.addAlias(f, region, alias, r.keyOf(f, region))
	return f.err
}

func (r *reader) addAlias(f *fields, region, alias, id string) {
	alias = aliasName(alias)
	if strings.HasPrefix(alias, aliasPrefix+"aws/") {
		f.fail(f.node, "aliases that begin with aws/ are reserved")
	}
	r.define(f, name{"alias", region, alias})
	r.keys[name{"", region, alias}] = id
	c := &call{api: apis.KMS, region: region, operation: "CreateAlias"}
	r.add(f, aliasStage, c, object{"AliasName": alias, "TargetKeyId": id})
}

// keyOf returns the ID of the key that an entry names, or "" if it names none.
func (r *reader) keyOf(f *fields, region string) string {
	key := f.text("key")
	id := cmp.Or(r.keys[name{"", region, key}], r.keys[name{"", region, aliasName(key)}])
	if f.has("key") && id == "" {
		f.failAt("key", "key must be the alias or ID of a key that this file defines in %s", region)
	}
	return id
}
