package archives

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

// A KMIPClient has the files of "kmsd kmip client create", and what it read of its objects.
type KMIPClient struct {
	Pair, CA []byte // client.pem and ca.pem
	// Objects maps identifiers to what Read returned.
	Objects map[string][]byte
}

// Call sends a batch over a new connection to a node, and closes the connection.
func (c *KMIPClient) Call(t testing.TB, conn net.Conn, batch ...kmip.OperationPayload) []kmip.ResponseBatchItem {
	t.Helper()
	defer conn.Close()
	pair, err := tls.X509KeyPair(c.Pair, c.Pair)
	check(t, err)
	config := &tls.Config{ServerName: "127.0.0.1", RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	config.RootCAs.AppendCertsFromPEM(c.CA)
	stream := ttlv.NewStream(tls.Client(conn, config), -1)
	request, response := kmip.NewRequestMessage(kmip.V1_4, batch...), kmip.ResponseMessage{}
	check(t, stream.RoundTrip(&request, &response))
	check(t, response.BatchItem[0].Err())
	return response.BatchItem
}

// Read returns the encoded responses to GetAttributes and Get. The second may be a refusal.
func (c *KMIPClient) Read(t testing.TB, conn net.Conn, id string) []byte {
	t.Helper()
	items := c.Call(t, conn, &payloads.GetAttributesRequestPayload{UniqueIdentifier: id}, &payloads.GetRequestPayload{UniqueIdentifier: id})
	return ttlv.MarshalTTLV(&kmip.ResponseMessage{Header: kmip.ResponseHeader{ProtocolVersion: kmip.V1_4}, BatchItem: items})
}
