package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// BenchmarkKMIPGet is like BenchmarkCall, and compares KMIP's Get, which includes a Decrypt, with KMS's
// Decrypt. The client has the policy that kmsd kmip client create gives it.
func BenchmarkKMIPGet(b *testing.B) {
	n := startBenchNode(b)
	var sealed struct{ CiphertextBlob string }
	n.call("TrentService.Encrypt", `{"KeyId":"`+n.key+`","Plaintext":"`+benchPlaintext+`"}`, &sealed)
	n.measure("TrentService.Decrypt", `{"CiphertextBlob":"`+sealed.CiphertextBlob+`"}`)

	handler, peer := kmipapi.NewHandler(n.Nodes[0].service, time.Now), n.addKMIPClient()
	send := func(payload kmip.OperationPayload) (request, response []byte) {
		request = ttlv.MarshalTTLV(new(kmip.NewRequestMessage(kmip.V1_4, payload)))
		response, _ = handler.Handle(b.Context(), peer, request)
		return request, response
	}
	_, raw := send(&payloads.CreateRequestPayload{ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: kmip.TemplateAttribute{
		Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
		},
	}})
	var created kmip.ResponseMessage
	if err := ttlv.UnmarshalTTLV(raw, &created); err != nil || created.BatchItem[0].Err() != nil {
		b.Fatalf("got %+v, %v", created, err)
	}
	id := created.BatchItem[0].ResponsePayload.(*payloads.CreateResponsePayload).UniqueIdentifier
	request, first := send(&payloads.GetRequestPayload{UniqueIdentifier: id})
	b.Run("Get", func(b *testing.B) {
		b.ReportAllocs()
		began, want := processCPU(), []byte(id)
		for b.Loop() {
			if response, _ := handler.Handle(b.Context(), peer, request); len(response) != len(first) || !bytes.Contains(response, want) {
				b.Fatalf("got %q", response)
			}
		}
		b.ReportMetric(float64(processCPU()-began)/float64(b.N), "cpu-ns/op")
	})
}

func (n *benchNode) addKMIPClient() kmipapi.Peer {
	const account = "123456789012"
	now, key, public := time.Now().UnixMilli(), awstypes.KeyARN(testkit.Region, account, n.key), []byte("public key")
	policy := `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":"kmip:*","Resource":"arn:aws:kmip:us-east-1:123456789012:object/db/*"},
		{"Effect":"Allow","Action":["kms:GenerateDataKey","kms:Decrypt"],"Resource":"` + key + `",
		"Condition":{"StringEquals":{"kms:ViaService":"kmip.us-east-1.amazonaws.com"}}}]}`
	trust := `{"Version":"2012-10-17","Statement":[]}`
	role := fsm.CreateIdentity{Texts: []string{policy, trust}, Identity: fsm.Identity{
		ID: "AROA00000000000000001", Kind: fsm.KindRole, Account: account, Name: "kmip-db", Path: "/", Created: now, MaxSession: 3600,
		Trust: sha256.Sum256([]byte(trust)), Inline: []fsm.InlinePolicy{{Name: "kmip", Hash: sha256.Sum256([]byte(policy))}},
	}}
	client := fsm.CreateKMIPClient{Client: fsm.KMIPClient{
		Account: account, Name: "db", Region: testkit.Region, Group: "db", Key: key, RoleID: role.Identity.ID, Created: now,
		Certificates: []fsm.KMIPCertificate{{PublicKey: public, Issued: now, Expires: now + time.Hour.Milliseconds()}},
	}}
	for _, args := range []fsm.Args{role, client} {
		command, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: now}, args)
		if err != nil {
			n.b.Fatal(err)
		}
		if result, _, err := n.Nodes[0].cluster.Propose(context.Background(), command); err != nil || result.Err != nil {
			n.b.Fatalf("%T: %v, %v", args, err, result.Err)
		}
	}
	return kmipapi.Peer{Fingerprint: sha256.Sum256(public), Source: awstypes.Source{IP: "192.0.2.1"}}
}
