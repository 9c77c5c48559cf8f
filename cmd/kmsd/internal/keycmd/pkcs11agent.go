package keycmd

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/pkcs11agent"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/earlygc"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// PKCS11Agent is "kmsd pkcs11-agent".
type PKCS11Agent struct {
	Key    []string `required:"" sep:"none" placeholder:"KEY" help:"The name, alias, ID or ARN of an RSA or ECDSA signing key. It becomes the object's label. Repeatable."`
	Cert   []string `sep:"none" placeholder:"FILE" help:"A key's certificate and its issuers, as PEM. Java needs it. Repeatable."`
	Socket string   `required:"" placeholder:"PATH" help:"The Unix socket to listen on, for P11_KIT_SERVER_ADDRESS=unix:path=PATH. Only this user and root can open it."`
	target.KmsdOnly
}

// Run serves until ctx is canceled.
func (c *PKCS11Agent) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	renewing := &renewingClient{connect: func() (*kmsclient.Client, error) { return c.Connect(ctx, std) }}
	renewing.current.Store(client.ForBulk())
	var token pkcs11agent.Token
	for _, name := range c.Key {
		key, err := newSigner(ctx, client, name)
		if err != nil {
			return err
		}
		if _, ok := key.public.(ed25519.PublicKey); ok {
			return fmt.Errorf("%q is an Ed25519 key, but the agent signs only with RSA and ECDSA\n%s", name, createSigningKey)
		}
		key.client = renewing
		if err := token.AddKey(name, key.id(), key); err != nil {
			return cli.Usagef("--key: %w", err)
		}
	}
	for _, path := range c.Cert {
		data, err := std.ReadFile(ctx, path, maxKeyFile)
		if err != nil {
			return err
		}
		chain, err := parseCertificates(data)
		if err == nil {
			err = token.AddChain(chain)
		}
		if err != nil {
			return cli.Usagef("--cert %q: %w", path, err)
		}
	}
	std.ControlCollector(func() { tuneForSmallCalls(std.Getenv) })
	return runAgent(ctx, std, c.Socket, func(conn net.Conn, log *slog.Logger) { token.Serve(conn, log) })
}

// tuneForSmallCalls leaves alone what the user has set.
func tuneForSmallCalls(getenv func(string) string) {
	if getenv("GOGC") == "" { // the heap is small, so Go's default would collect after every few hundred signatures
		earlygc.Restore()
		debug.SetGCPercent(400)
	}
	if getenv("GOMAXPROCS") == "" { // one thread passes on thousands of signatures a second, and waking others delays each
		runtime.GOMAXPROCS(1)
	}
}

func parseCertificates(data []byte) (chain []*x509.Certificate, err error) {
	text := bytes.ReplaceAll(textfile.PEM(data), []byte("\ufeff"), nil) // each of the joined files may have a byte-order mark
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			c, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, err
			}
			chain = append(chain, c)
		}
	}
	if len(chain) == 0 {
		return nil, errors.Join(errors.New("it has no certificate in PEM"), textfile.WhyNoPEM(data))
	}
	if len(chain) != bytes.Count(text, []byte("BEGIN CERTIFICATE-")) { // pem.Decode skips what it cannot read
		return nil, errors.New("one of its certificates is truncated or damaged: copy the file again")
	}
	return chain, nil
}

const (
	// signTimeout outlasts an election and a node that hangs. A web server's worker does nothing else meanwhile.
	signTimeout = 10 * time.Second
	// reloadDelay limits how many clients, each with its own connections, a stream of refused calls creates.
	reloadDelay = time.Second
)

// A renewingClient limits the time of each call. After its credential was rejected, it reads the AWS configuration
// again, because the SDK renews only the sessions that it has fetched itself. It is safe for concurrent use.
type renewingClient struct {
	connect    func() (*kmsclient.Client, error)
	current    atomic.Pointer[kmsclient.Client]
	isRejected atomic.Bool

	mu       sync.Mutex
	reloaded time.Time // guarded by mu
}

// Call implements callSender.
func (r *renewingClient) Call(ctx context.Context, action string, in input, out any) error {
	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()
	if r.isRejected.Load() {
		if err := r.reload(); err != nil {
			return err
		}
	}
	err := r.current.Load().Call(ctx, action, in, out)
	r.isRejected.Store(kmsclient.CauseOf(err) == kmsclient.Misconfigured)
	return err
}

func (r *renewingClient) reload() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.reloaded) < reloadDelay {
		return nil
	}
	r.reloaded = time.Now()
	client, err := r.connect()
	if err == nil {
		r.current.Store(client.ForBulk())
	}
	return err
}
