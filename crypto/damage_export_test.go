package crypto

import (
	"reflect"
	"unsafe"
)

// These functions flip one bit of an opened key.

func (m *Material) DamageSecret() { m.secret.Bytes()[7] ^= 4 }
func (m *Material) DamagePrefix() { m.prefix[keyIDAt+3] ^= 4 }
func (r *Root) Damage()           { r.key.Bytes()[7] ^= 4 }
func (k *Keyring) Damage()        { k.terms.Load().current.key.Bytes()[7] ^= 4 }

// Damage replaces the key, because the state of an HMAC cannot be reached.
func (k *MACKey) Damage(secret []byte) {
	secret[7] ^= 4
	keyed := hmacsOf(macs[k.spec], secret)
	k.keyed.Store(&keyed)
}

func (k *PublicKey) Damage() {
	if key, ok := k.key.(rsaPublic); ok {
		key.key.N.Bits()[3] ^= 4
		return
	}
	der := k.key.spki()
	der[len(der)-1] ^= 4
}

func (k *PrivateKey) Damage() {
	switch key := k.opened().(type) {
	case eccPrivate:
		//lint:ignore SA1019 The number is what the test is about.
		key.key.D.Bits()[1] ^= 4
	case ed25519Private:
		key.key[7] ^= 4
	case secp256k1Private:
		flipIn(key.scalar, "n")
	case mldsaPrivate:
		flipIn(key.key, "s1")
	case mlkemPrivate:
		if small, ok := key.key.(decapsulationKey512); ok {
			flipIn(small.key, "sh")
		} else {
			flipIn(key.key, "s")
		}
	}
}

// flipIn flips a bit in an unexported field of a library's key.
func flipIn(key any, name string) {
	field := findField(reflect.ValueOf(key), name)
	*(*byte)(unsafe.Pointer(field.UnsafeAddr())) ^= 4
}

func findField(v reflect.Value, name string) reflect.Value {
	v = reflect.Indirect(v)
	if v.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	if field := v.FieldByName(name); field.IsValid() {
		return field
	}
	for _, field := range v.Fields() {
		if field := findField(field, name); field.IsValid() {
			return field
		}
	}
	return reflect.Value{}
}
