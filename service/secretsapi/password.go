package secretsapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	mathrand "math/rand/v2"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/service"
	base "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

// The character types of passwords (AWS: GetRandomPassword).
const (
	lowercase   = "abcdefghijklmnopqrstuvwxyz"
	uppercase   = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	digits      = "0123456789"
	punctuation = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"

	defaultPasswordLength = 32
)

var getRandomPasswordOp = operation("GetRandomPassword", ownQuota, service.Op[wire.GetRandomPasswordRequest, wire.GetRandomPasswordResponse]{
	Params: func(in *wire.GetRandomPasswordRequest, p *audit.Params) {
		if in.PasswordLength != nil {
			p.Int("passwordLength", int64(*in.PasswordLength))
		}
		p.OptString("excludeCharacters", in.ExcludeCharacters)
		p.OptBool("excludeNumbers", in.ExcludeNumbers)
		p.OptBool("excludePunctuation", in.ExcludePunctuation)
		p.OptBool("excludeUppercase", in.ExcludeUppercase)
		p.OptBool("excludeLowercase", in.ExcludeLowercase)
		p.OptBool("includeSpace", in.IncludeSpace)
		p.OptBool("requireEachIncludedType", in.RequireEachIncludedType)
	},
	Read: func(_ context.Context, _ *service.Request, in *wire.GetRandomPasswordRequest) (*wire.GetRandomPasswordResponse, error) {
		password, err := newPassword(in)
		return &wire.GetRandomPasswordResponse{RandomPassword: &password}, err
	},
})

func newPassword(in *wire.GetRandomPasswordRequest) (base.SensitiveString, error) {
	length, types := cmp.Or(value(in.PasswordLength), defaultPasswordLength), includedTypes(in)
	alphabet := strings.Join(types, "")
	if value(in.IncludeSpace) {
		alphabet += without(" ", value(in.ExcludeCharacters))
	}
	if in.RequireEachIncludedType != nil && !*in.RequireEachIncludedType {
		types = nil
	}
	switch {
	case alphabet == "":
		return "", invalidParameter("All characters have been excluded from selection.")
	case length < len(types):
		return "", invalidParameter("Password length is too short based on the required types.")
	}
	password := randomText(alphabet, length-len(types))
	for _, characters := range types {
		password = append(password, randomText(characters, 1)...)
	}
	random.Shuffle(length, func(i, j int) { password[i], password[j] = password[j], password[i] })
	return base.SensitiveString(password), nil
}

// includedTypes returns the allowed characters of each type that has any.
func includedTypes(in *wire.GetRandomPasswordRequest) (types []string) {
	for _, t := range []struct {
		characters string
		excluded   *bool
	}{
		{lowercase, in.ExcludeLowercase}, {uppercase, in.ExcludeUppercase},
		{digits, in.ExcludeNumbers}, {punctuation, in.ExcludePunctuation},
	} {
		if allowed := without(t.characters, value(in.ExcludeCharacters)); allowed != "" && !value(t.excluded) {
			types = append(types, allowed)
		}
	}
	return types
}

func without(characters, excluded string) string {
	return strings.Map(func(c rune) rune {
		if strings.ContainsRune(excluded, c) {
			return -1
		}
		return c
	}, characters)
}

// random draws unbiased numbers from the cryptographic generator. It has no state, so it is safe for
// concurrent use.
var random = mathrand.New(cryptoSource{})

type cryptoSource struct{}

func (cryptoSource) Uint64() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.BigEndian.Uint64(b[:])
}

// randomText returns n characters of an ASCII alphabet.
func randomText(alphabet string, n int) []byte {
	text := make([]byte, n)
	for i := range text {
		text[i] = alphabet[random.IntN(len(alphabet))]
	}
	return text
}
