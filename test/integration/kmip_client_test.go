package integration_test

import (
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// A kmipClient calls the KMIP listener of one member.
type kmipClient struct {
	archives.KMIPClient
	m       *member
	name    string
	address string
}

// newKMIPClient restarts a member with a KMIP listener, and creates a client with its own key.
func (m *member) newKMIPClient() *kmipClient {
	t := m.f.t
	c := &kmipClient{m: m, name: "gateway", address: testport.Addr(m.f.ports)}
	m.env = append(slices.Clone(m.env), "KMSD_KMIP_LISTEN="+c.address)
	m.replace(m.program)
	key, _ := create(t, m.f.kms(m))
	dir := t.TempDir()
	m.f.ok(c.run("client", "create", c.name, "--key", key, "--region", m.f.region, "--days", "3650", "--server", "localhost", "--out", dir))
	read := func(name string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name))
		must(t, "reading "+name, text, err)
		return text
	}
	c.KMIPClient = archives.KMIPClient{Pair: read("client.pem"), CA: read("ca.pem"), Objects: map[string][]byte{}}
	return c
}

func (c *kmipClient) command(args ...string) { c.m.f.ok(c.run(args...)) }

func (c *kmipClient) run(args ...string) result {
	return c.m.admin(slices.Concat([]string{"kmip"}, args, []string{"--endpoint", "https://" + c.m.api, "--ca-bundle", c.m.f.root.APICAFile})...)
}

func (c *kmipClient) dial() net.Conn {
	conn, err := net.Dial("tcp", c.address)
	must(c.m.f.t, "connecting for KMIP", conn, err)
	return conn
}

// create makes an AES key, applies more operations to it in the same batch, and records it.
func (c *kmipClient) create(name string, more ...kmip.OperationPayload) {
	batch := append([]kmip.OperationPayload{&payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey,
		TemplateAttribute: kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
			{AttributeName: kmip.AttributeNameCryptographicUsageMask, AttributeValue: kmip.CryptographicUsageEncrypt},
			{AttributeName: kmip.AttributeNameName, AttributeValue: kmip.Name{NameValue: name, NameType: kmip.NameTypeUninterpretedTextString}},
			{AttributeName: "x-team", AttributeValue: "blue"},
		}},
	}}, more...)
	c.record(c.must(batch...).(*payloads.CreateResponsePayload).UniqueIdentifier)
}

// must sends a batch that has to succeed, and returns its first response.
func (c *kmipClient) must(batch ...kmip.OperationPayload) kmip.OperationPayload {
	items := c.Call(c.m.f.t, c.dial(), batch...)
	for _, item := range items {
		must(c.m.f.t, "a KMIP operation", 0, item.Err())
	}
	return items[0].ResponsePayload
}

func (c *kmipClient) record(id string) {
	c.Read(c.m.f.t, c.dial(), id) // the first Get may change attributes
	c.Objects[id] = c.Read(c.m.f.t, c.dial(), id)
}
