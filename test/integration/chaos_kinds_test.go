//go:build netns

package integration_test

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"
)

// kinds create registers of each kind through a node. Leftovers from a failed attempt are harmless.
var kinds = map[string]func(c *chaos, ctx context.Context, at int) (*register, error){
	"key state": (*chaos).keyState, "user policy": (*chaos).userPolicy, "key policy": (*chaos).keyPolicy,
	"grant": (*chaos).grant, "access key": (*chaos).accessKey,
}

// A secret is a key and a ciphertext under it.
type secret struct {
	key  *string // ARN
	blob []byte
}

func (c *chaos) newSecret(ctx context.Context, at int) (s secret, err error) {
	root := c.hosts[at].kms(c.root)
	key, err := root.CreateKey(ctx, &kms.CreateKeyInput{})
	if err != nil {
		return s, err
	}
	sealed, err := root.Encrypt(ctx, &kms.EncryptInput{KeyId: key.KeyMetadata.Arn, Plaintext: []byte("chaos")})
	if err != nil {
		return s, err
	}
	return secret{key.KeyMetadata.Arn, sealed.CiphertextBlob}, nil
}

// everyKMS returns a client of each node.
func (c *chaos) everyKMS(who credential) (clients []*kms.Client) {
	for _, h := range c.hosts {
		clients = append(clients, h.kms(who))
	}
	return clients
}

// decrypts asks nodes to decrypt a secret for somebody.
func (c *chaos) decrypts(who credential, s secret) func(ctx context.Context, at int) error {
	clients := c.everyKMS(who)
	return func(ctx context.Context, at int) error {
		_, err := clients[at].Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: s.blob})
		return err
	}
}

// keyState is whether a key is enabled.
func (c *chaos) keyState(ctx context.Context, at int) (*register, error) {
	s, err := c.newSecret(ctx, at)
	if err != nil {
		return nil, err
	}
	clients := c.everyKMS(c.root)
	return &register{
		name: "the state of " + *s.key, off: "DisabledException", look: c.decrypts(c.root, s),
		set: func(ctx context.Context, at int, v value) (err error) {
			if v == on {
				_, err = clients[at].EnableKey(ctx, &kms.EnableKeyInput{KeyId: s.key})
			} else {
				_, err = clients[at].DisableKey(ctx, &kms.DisableKeyInput{KeyId: s.key})
			}
			return err
		},
	}, nil
}

// A user has no permissions of its own.
type user struct {
	name *string
	arn  string
	credential
}

var users atomic.Int64

func (c *chaos) newUser(ctx context.Context, at int) (u user, err error) {
	root := c.hosts[at].iam(c.root)
	u.name = aws.String(fmt.Sprint("user-", users.Add(1)))
	made, err := root.CreateUser(ctx, &iam.CreateUserInput{UserName: u.name})
	if err != nil {
		return u, err
	}
	key, err := root.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: u.name})
	if err != nil {
		return u, err
	}
	u.arn, u.credential = *made.User.Arn, credential{*key.AccessKey.AccessKeyId, *key.AccessKey.SecretAccessKey}
	return u, nil
}

// userDeleter returns a function that deletes a user, because an account is limited to 5,000.
// Faults leave some behind.
func (c *chaos) userDeleter(u user) func(ctx context.Context, at int) error {
	return func(ctx context.Context, at int) error {
		root := c.hosts[at].iam(c.root)
		_, _ = root.DeleteUserPolicy(ctx, &iam.DeleteUserPolicyInput{UserName: u.name, PolicyName: &decrypts}) // it may have none
		_, err := root.DeleteAccessKey(ctx, &iam.DeleteAccessKeyInput{UserName: u.name, AccessKeyId: &u.AccessKeyID})
		if err == nil {
			_, err = root.DeleteUser(ctx, &iam.DeleteUserInput{UserName: u.name})
		}
		return err
	}
}

// userPolicy is whether a user has a policy that lets it decrypt.
func (c *chaos) userPolicy(ctx context.Context, at int) (*register, error) {
	user, err := c.newUser(ctx, at)
	if err != nil {
		return nil, err
	}
	put := &iam.PutUserPolicyInput{UserName: user.name, PolicyName: &decrypts, PolicyDocument: aws.String(allowsDecrypt)}
	if _, err := c.hosts[at].iam(c.root).PutUserPolicy(ctx, put); err != nil {
		return nil, err
	}
	return &register{
		name: "the policy of " + *user.name, off: "AccessDeniedException", look: c.decrypts(user.credential, c.shared), remove: c.userDeleter(user),
		set: func(ctx context.Context, at int, v value) (err error) {
			root := c.hosts[at].iam(c.root)
			if v == on {
				_, err = root.PutUserPolicy(ctx, put)
			} else {
				_, err = root.DeleteUserPolicy(ctx, &iam.DeleteUserPolicyInput{UserName: user.name, PolicyName: &decrypts})
			}
			return err
		},
	}, nil
}

// decrypts is the name of the policy allowsDecrypt.
var decrypts = "decrypts"

const allowsDecrypt = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:Decrypt","Resource":"*"}}`

// keyPolicy is whether a key's policy lets a user decrypt who has no policy of its own.
func (c *chaos) keyPolicy(ctx context.Context, at int) (*register, error) {
	s, err := c.newSecret(ctx, at)
	if err != nil {
		return nil, err
	}
	const owner = `{"Effect":"Allow","Principal":{"AWS":%q},"Action":"kms:*","Resource":"*"}`
	root := fmt.Sprintf(owner, "arn:aws:iam::"+account+":root")
	policies := map[value]string{
		off: root,
		on:  root + fmt.Sprintf(`,{"Effect":"Allow","Principal":{"AWS":%q},"Action":"kms:Decrypt","Resource":"*"}`, c.reader.arn),
	}
	clients := c.everyKMS(c.root)
	set := func(ctx context.Context, at int, v value) error {
		_, err := clients[at].PutKeyPolicy(ctx, &kms.PutKeyPolicyInput{
			KeyId: s.key, Policy: aws.String(`{"Version":"2012-10-17","Statement":[` + policies[v] + `]}`),
		})
		return err
	}
	return &register{
		name: "the policy of " + *s.key, off: "AccessDeniedException", look: c.decrypts(c.reader.credential, s), set: set,
	}, set(ctx, at, on)
}

// grant is whether a user has a grant to decrypt.
func (c *chaos) grant(ctx context.Context, at int) (*register, error) {
	s, err := c.newSecret(ctx, at)
	if err != nil {
		return nil, err
	}
	clients := c.everyKMS(c.root)
	var id *string // of the grant; only the writer uses it
	set := func(ctx context.Context, at int, v value) error {
		if v == off {
			_, err := clients[at].RevokeGrant(ctx, &kms.RevokeGrantInput{KeyId: s.key, GrantId: id})
			return err
		}
		made, err := clients[at].CreateGrant(ctx, &kms.CreateGrantInput{
			KeyId: s.key, GranteePrincipal: &c.reader.arn, Operations: []kmstypes.GrantOperation{kmstypes.GrantOperationDecrypt},
		})
		if err == nil {
			id = made.GrantId
		}
		return err
	}
	return &register{
		name: "a grant of " + *s.key, off: "AccessDeniedException", look: c.decrypts(c.reader.credential, s), set: set,
	}, set(ctx, at, on)
}

// accessKey is whether an access key is active.
func (c *chaos) accessKey(ctx context.Context, at int) (*register, error) {
	user, err := c.newUser(ctx, at)
	if err != nil {
		return nil, err
	}
	// The user has no permissions, so an access denial shows that the access key is active.
	asks := c.everyKMS(user.credential)
	states := map[value]iamtypes.StatusType{on: iamtypes.StatusTypeActive, off: iamtypes.StatusTypeInactive}
	return &register{
		name: "access key " + user.AccessKeyID, off: "UnrecognizedClientException", remove: c.userDeleter(user),
		look: func(ctx context.Context, at int) error {
			_, err := asks[at].Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: c.shared.blob})
			if code(err) == "AccessDeniedException" {
				return nil
			}
			return err
		},
		set: func(ctx context.Context, at int, v value) error {
			_, err := c.hosts[at].iam(c.root).UpdateAccessKey(ctx, &iam.UpdateAccessKeyInput{UserName: user.name, AccessKeyId: &user.AccessKeyID, Status: states[v]})
			return err
		},
	}, nil
}
