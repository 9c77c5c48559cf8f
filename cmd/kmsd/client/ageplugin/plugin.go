// Package ageplugin is age-plugin-kmsd, which wraps age's file keys under KMS keys. A recipient
// names a key, and an identity limits the keys that may be used. Neither is secret, and neither
// names an endpoint: access comes from the process's AWS configuration.
//
// Trust: an attacker who writes a file's stanzas can cause KMS calls for at most envelope.MaxKeys
// of them, only with keys that the identity allows, and only for ciphertexts made for age. Errors
// quote the stanzas, escaped.
package ageplugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"filippo.io/age"
	"filippo.io/age/plugin"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
)

// Name is the plugin's name in recipients, identities, stanzas and the name of the program.
const Name = "kmsd"

const fileKeySize = 16

// session is one run of the plugin.
type session struct {
	ctx      context.Context
	plugin   *plugin.Plugin
	connect  func() (envelope.KMS, error)
	explain  func(error) error
	fileKeys [][]byte // to wipe at the end
}

// Serve runs the state machine recipient-v1 or identity-v1, and returns the plugin's exit code. It
// calls connect when it first needs the KMS, so that age shows an error from it to the user.
// explain may add advice to the errors of connect and the KMS.
func Serve(ctx context.Context, phase string, connect func() (envelope.KMS, error), explain func(error) error,
	stdin io.Reader, stdout, stderr io.Writer) (int, error) {
	p, err := plugin.New(Name)
	if err != nil {
		return 0, err
	}
	s := &session{ctx: ctx, plugin: p, connect: sync.OnceValues(connect), explain: explain}
	defer s.wipe()
	p.SetIO(stdin, stdout, stderr)
	p.HandleRecipient(s.parseRecipient)
	p.HandleIdentity(s.parseIdentity)
	p.HandleIdentityAsRecipient(func([]byte) (age.Recipient, error) {
		return nil, errors.New("a kmsd identity cannot encrypt: get a recipient from kmsd age recipient")
	})
	switch phase {
	case "recipient-v1":
		return p.RecipientV1(), nil
	case "identity-v1":
		return p.IdentityV1(), nil
	}
	return 0, fmt.Errorf("unknown state machine %q", phase)
}

func (s *session) wipe() {
	for _, key := range s.fileKeys {
		clear(key)
	}
}

type recipient struct {
	*session
	recipientData
}

func (s *session) parseRecipient(data []byte) (age.Recipient, error) {
	r := &recipient{session: s}
	return r, decode(data, &r.recipientData)
}

// Wrap implements age.Recipient.
func (r *recipient) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	r.fileKeys = append(r.fileKeys, fileKey)
	kms, err := r.connect()
	if err != nil {
		return nil, r.explain(err)
	}
	wrapped, err := kms.Encrypt(r.ctx, r.Key, fileKey, withPurpose(r.Context))
	if err == nil {
		err = envelope.CheckReturnedARN(wrapped.KeyARN)
	}
	if err != nil {
		return nil, r.explain(err)
	}
	stanza, err := newStanza(wrapped.KeyARN, r.Context, wrapped.Ciphertext)
	return []*age.Stanza{stanza}, err
}

// WrapWithLabels implements age.RecipientWithLabels. age requires all recipients of a file to have the same labels.
func (r *recipient) WrapWithLabels(fileKey []byte) ([]*age.Stanza, []string, error) {
	stanzas, err := r.Wrap(fileKey)
	if r.PostQuantum {
		return stanzas, []string{"postquantum"}, err
	}
	return stanzas, nil, err
}

type identity struct {
	*session
	identityData
}

func (s *session) parseIdentity(data []byte) (age.Identity, error) {
	i := &identity{session: s}
	if len(data) == 0 { // age -j kmsd
		return i, nil
	}
	return i, decode(data, &i.identityData)
}

// Unwrap implements age.Identity. A file that the identity excludes is left to age's other
// identities. A failed KMS call is an error, which ends age.
func (i *identity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	stanzas = slices.DeleteFunc(slices.Clone(stanzas), func(s *age.Stanza) bool { return s.Type != Name })
	if len(stanzas) > envelope.MaxKeys {
		return nil, fmt.Errorf("the file has %d kmsd recipients, and the limit is %d", len(stanzas), envelope.MaxKeys)
	}
	if len(stanzas) == 0 {
		return nil, age.ErrIncorrectIdentity
	}
	kms, err := i.connect()
	if err != nil {
		return nil, i.explain(err)
	}
	unwrapper := envelope.NewUnwrapper(kms, envelope.Policy(i.identityData))
	var exclusions, failures []error
	for _, stanza := range stanzas {
		fileKey, err := i.unwrap(unwrapper, stanza)
		switch {
		case err == nil:
			return fileKey, nil
		case errors.Is(err, envelope.ErrKeyNotAllowed), errors.Is(err, envelope.ErrWrongContext):
			exclusions = append(exclusions, err)
		default:
			failures = append(failures, err)
		}
	}
	if len(failures) > 0 {
		return nil, i.explain(errors.Join(failures...))
	}
	for _, exclusion := range exclusions {
		_ = i.plugin.DisplayMessage(exclusion.Error()) // only a hint
	}
	return nil, age.ErrIncorrectIdentity
}

func (i *identity) unwrap(unwrapper *envelope.Unwrapper, stanza *age.Stanza) ([]byte, error) {
	wrapped, context, err := parseStanza(stanza)
	if err != nil {
		return nil, err
	}
	fileKey, err := unwrapper.Unwrap(i.ctx, []envelope.WrappedKey{wrapped}, withPurpose(context))
	if err != nil {
		return nil, err
	}
	i.fileKeys = append(i.fileKeys, fileKey)
	if len(fileKey) != fileKeySize {
		return nil, errMalformedStanza
	}
	return fileKey, nil
}
