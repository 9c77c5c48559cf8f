package keycmd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"slices"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// SSHAgent is "kmsd ssh-agent".
type SSHAgent struct {
	Key    []string `required:"" sep:"none" placeholder:"KEY" help:"A signing key's name, alias, ID or ARN. Repeatable."`
	Socket string   `required:"" placeholder:"PATH" help:"The Unix socket to listen on, for SSH_AUTH_SOCK. Only this user and root can open it."`
	target.KmsdOnly
}

// Run serves until ctx is canceled.
func (c *SSHAgent) Run(ctx context.Context, std *cli.Streams) error {
	a, err := c.newAgent(ctx, std)
	if err != nil {
		return err
	}
	log.SetOutput(io.Discard) // the library would repeat each error, unescaped
	return runAgent(ctx, std, c.Socket, func(conn net.Conn, log *slog.Logger) {
		_ = agent.ServeAgent(&sshAgent{a.keys, a.signers, log}, conn) // it ends with the connection
	})
}

func (c *SSHAgent) newAgent(ctx context.Context, std *cli.Streams) (*sshAgent, error) {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return nil, err
	}
	a := new(sshAgent)
	for _, name := range c.Key {
		key, err := newSigner(ctx, client, name)
		if err != nil {
			return nil, err
		}
		s, err := ssh.NewSignerFromSigner(key)
		if err != nil {
			return nil, err
		}
		a.signers = append(a.signers, s)
		a.keys = append(a.keys, &agent.Key{Format: s.PublicKey().Type(), Blob: s.PublicKey().Marshal(), Comment: name})
	}
	return a, nil
}

// sshAgent is an agent.ExtendedAgent with fixed keys. It logs why it refuses, because the protocol cannot say.
type sshAgent struct {
	keys    []*agent.Key
	signers []ssh.Signer
	log     *slog.Logger
}

// SignWithFlags implements agent.ExtendedAgent.
func (a *sshAgent) SignWithFlags(key ssh.PublicKey, data []byte, flags agent.SignatureFlags) (*ssh.Signature, error) {
	i := slices.IndexFunc(a.keys, func(k *agent.Key) bool { return bytes.Equal(k.Blob, key.Marshal()) })
	if i < 0 {
		return nil, a.refuse("the agent does not have that key")
	}
	algorithm := a.keys[i].Format
	switch {
	case algorithm != ssh.KeyAlgoRSA:
	case flags&agent.SignatureFlagRsaSha256 != 0:
		algorithm = ssh.KeyAlgoRSASHA256
	case flags&agent.SignatureFlagRsaSha512 != 0:
		algorithm = ssh.KeyAlgoRSASHA512
	default:
		return nil, a.refuse("KMS does not sign with SHA-1: use rsa-sha2-256 or rsa-sha2-512")
	}
	signature, err := a.signers[i].(ssh.AlgorithmSigner).SignWithAlgorithm(nil, data, algorithm)
	if err != nil {
		a.log.Error("cannot sign", "key", a.keys[i].Comment, "err", err)
	}
	return signature, err
}

func (a *sshAgent) refuse(reason string) error {
	a.log.Warn("refused a request", "reason", reason)
	return errors.New(reason)
}

const fixedKeys = "keys cannot be added, removed or locked: restart the agent with other --key flags"

// Sign implements agent.Agent.
func (a *sshAgent) Sign(key ssh.PublicKey, data []byte) (*ssh.Signature, error) {
	return a.SignWithFlags(key, data, 0)
}

// List implements agent.Agent.
func (a *sshAgent) List() ([]*agent.Key, error) { return a.keys, nil }

// Signers implements agent.Agent.
func (a *sshAgent) Signers() ([]ssh.Signer, error) { return a.signers, nil }

// Add implements agent.Agent.
func (a *sshAgent) Add(agent.AddedKey) error { return a.refuse(fixedKeys) }

// Remove implements agent.Agent.
func (a *sshAgent) Remove(ssh.PublicKey) error { return a.refuse(fixedKeys) }

// RemoveAll implements agent.Agent.
func (a *sshAgent) RemoveAll() error { return a.refuse(fixedKeys) }

// Lock implements agent.Agent.
func (a *sshAgent) Lock([]byte) error { return a.refuse(fixedKeys) }

// Unlock implements agent.Agent.
func (a *sshAgent) Unlock([]byte) error { return a.refuse(fixedKeys) }

// Extension implements agent.ExtendedAgent.
func (a *sshAgent) Extension(string, []byte) ([]byte, error) {
	return nil, agent.ErrExtensionUnsupported
}
