package commandtest

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// A kmipNode is a simulated node with a KMIP listener.
type kmipNode struct {
	*testNode
	kmip string // address
}

// startKMIPNode starts a cluster of one node that has the key alias/db.
func startKMIPNode(t *testing.T, args ...string) *kmipNode {
	n := &kmipNode{testNode: newSimulatedNode(t)}
	n.init()
	n.serveKMIP(args...)
	n.createAlias(n.kms(), "alias/db")
	return n
}

// createAlias creates a key with an alias.
func (n *kmipNode) createAlias(client *awskms.Client, name string) {
	key, err := client.CreateKey(n.t.Context(), &awskms.CreateKeyInput{})
	if err == nil {
		_, err = client.CreateAlias(n.t.Context(), &awskms.CreateAliasInput{AliasName: &name, TargetKeyId: key.KeyMetadata.KeyId})
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// serveKMIP starts the node, and points the commands of tenants at it.
func (n *kmipNode) serveKMIP(args ...string) {
	n.t.Helper()
	n.kmip = n.freeAddr()
	n.serve(append(args, "--kmip-listen", n.kmip)...)
	n.asRoot()
	n.env["AWS_ENDPOINT_URL_KMS"], n.env["AWS_CA_BUNDLE"], n.env["AWS_REGION"] = "https://"+n.api, n.created.CAFile, testRegion
}

// must runs a command that has to succeed.
func (n *kmipNode) must(args ...string) result {
	n.t.Helper()
	got := n.run(args...)
	if got.code != cli.ExitOK {
		n.t.Fatalf("%q: %+v", args, got)
	}
	return got
}

// createClient returns the directory of a new client's files.
func (n *kmipNode) createClient(name string, args ...string) (dir string, printed result) {
	n.t.Helper()
	dir = filepath.Join(n.dir, name)
	return dir, n.must(append([]string{"kmip", "client", "create", name, "--key=alias/db", "--key-type=ecdsa", "--out", dir}, args...)...)
}

// A kmipConn is a client's connection. Its handshake is part of the first call.
type kmipConn struct{ stream ttlv.Stream }

// connect uses nothing but the files in a client's directory.
func (n *kmipNode) connect(dir string) *kmipConn { return n.connectTo("localhost", dir) }

func (n *kmipNode) connectTo(host, dir string) *kmipConn {
	n.t.Helper()
	both, roots := filepath.Join(dir, "client.pem"), x509.NewCertPool()
	pair, err := tls.LoadX509KeyPair(both, both)
	if err != nil {
		n.t.Fatal(err)
	}
	roots.AppendCertsFromPEM(n.readFile(dir, "ca.pem"))
	raw, err := n.host.Network.Dial(n.t.Context(), n.kmip)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { raw.Close() })
	return &kmipConn{ttlv.NewStream(tls.Client(raw, &tls.Config{ServerName: host, RootCAs: roots, Certificates: []tls.Certificate{pair}}), -1)}
}

func (n *kmipNode) readFile(path ...string) []byte {
	n.t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		n.t.Fatal(err)
	}
	return content
}

func (n *testNode) writeFile(content []byte, path ...string) string {
	n.t.Helper()
	if err := os.WriteFile(filepath.Join(path...), content, 0o600); err != nil {
		n.t.Fatal(err)
	}
	return filepath.Join(path...)
}

func (c *kmipConn) call(payload kmip.OperationPayload) (kmip.OperationPayload, error) {
	request, response := kmip.NewRequestMessage(kmip.V1_2, payload), kmip.ResponseMessage{}
	if err := c.stream.RoundTrip(&request, &response); err != nil {
		return nil, err
	}
	return response.BatchItem[0].ResponsePayload, response.BatchItem[0].Err()
}

// create returns the ID of a new AES key.
func (c *kmipConn) create() (string, error) {
	out, err := c.call(&payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey,
		TemplateAttribute: kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
			{AttributeName: kmip.AttributeNameCryptographicUsageMask, AttributeValue: kmip.CryptographicUsageEncrypt},
		}},
	})
	if err != nil {
		return "", err
	}
	return out.(*payloads.CreateResponsePayload).UniqueIdentifier, nil
}

// get returns a key's material in hexadecimal.
func (c *kmipConn) get(id string) (string, error) {
	out, err := c.call(&payloads.GetRequestPayload{UniqueIdentifier: id})
	if err != nil {
		return "", err
	}
	material, err := out.(*payloads.GetResponsePayload).SymmetricKey()
	return fmt.Sprintf("%x", material), err
}

// A database is a client with one key.
type database struct{ dir, id, material string }

func (n *kmipNode) newDatabase(name string, args ...string) (d database) {
	n.t.Helper()
	d.dir, _ = n.createClient(name, args...)
	conn := n.connect(d.dir)
	var err error
	if d.id, err = conn.create(); err == nil {
		d.material, err = conn.get(d.id)
	}
	if err != nil || len(d.material) != 64 {
		n.t.Fatalf("a key of %d digits: %v", len(d.material), err)
	}
	return d
}

// wantStart checks that a database gets its key over a new connection.
func (n *kmipNode) wantStart(d database, when string) {
	n.t.Helper()
	if got, err := n.connect(d.dir).get(d.id); err != nil || got != d.material {
		n.t.Errorf("%s, the database does not get its key: %v", when, err)
	}
}
