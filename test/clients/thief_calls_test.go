package clients_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/test/kit/testsign"
)

// A door is a way to a node's API.
type door struct {
	address string
	// header is sent before the TLS handshake.
	header []byte
}

// dial does not verify the server, because the thief replaces its CA.
func (d door) dial(ctx context.Context, certificates ...tls.Certificate) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", d.address)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = conn.Write(d.header) // after a failure, the handshake fails too
	return tls.Client(conn, &tls.Config{InsecureSkipVerify: true, Certificates: certificates}), nil
}

var (
	targetPrefixes = map[string]string{"kms": "TrentService", "secretsmanager": "secretsmanager", "ssm": "AmazonSSM"}
	queryVersions  = map[string]string{"iam": "2010-05-08", "sts": "2011-06-15"}
	requestIDs     = regexp.MustCompile(`<RequestId>[^<]*</RequestId>`)
)

// send makes a row's call, and returns the response or the error. A nil credential leaves it unsigned.
func (x *theft) send(r theftRow, d door, who *aws.Credentials) (answer string, status int) {
	body, header := x.expand(r.body), http.Header{}
	switch {
	case queryVersions[r.service] != "":
		body = strings.TrimSuffix("Action="+r.operation+"&Version="+queryVersions[r.service]+"&"+body, "&")
		header.Set("Content-Type", "application/x-www-form-urlencoded")
	case targetPrefixes[r.service] != "":
		body = "{" + body + "}"
		header.Set("Content-Type", "application/x-amz-json-1.1")
		header.Set("X-Amz-Target", targetPrefixes[r.service]+"."+r.operation)
	case body != "":
		body = "{" + body + "}"
	}
	req := valueOf(http.NewRequestWithContext(x.t.Context(), r.method, "https://"+d.address+x.expand(r.path), strings.NewReader(body)))
	req.Header = header
	if who != nil {
		if err := testsign.Sign(req, body, *who, r.service, r.region, time.Now()); err != nil {
			x.t.Fatal(err)
		}
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return d.dial(ctx) }
	res, err := (&http.Transport{DialTLSContext: dial, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return err.Error(), 0
	}
	defer res.Body.Close()
	return requestIDs.ReplaceAllString(string(valueOf(io.ReadAll(res.Body))), ""), res.StatusCode
}

// sendKMIP makes a row's call on the object in its body.
func (x *theft) sendKMIP(r theftRow) (answer string, ok bool) {
	id, client := x.expand(r.body), r.options["as"]
	payload := map[string]kmip.OperationPayload{
		"Locate":          &payloads.LocateRequestPayload{},
		"Get":             &payloads.GetRequestPayload{UniqueIdentifier: id},
		"DeleteAttribute": &payloads.DeleteAttributeRequestPayload{UniqueIdentifier: id, AttributeName: kmip.AttributeNameName},
		"Revoke":          &payloads.RevokeRequestPayload{UniqueIdentifier: id, RevocationReason: kmip.RevocationReason{RevocationReasonCode: kmip.RevocationReasonCodeSuperseded}},
		"Destroy":         &payloads.DestroyRequestPayload{UniqueIdentifier: id},
	}[r.operation]
	certificate, _ := pem.Decode(bytes.ReplaceAll([]byte(x.vars["cert_"+client]), []byte(`\n`), []byte("\n")))
	conn := valueOf(door{address: x.kmip}.dial(x.t.Context(), tls.Certificate{Certificate: [][]byte{certificate.Bytes}, PrivateKey: x.clientKeys[client]}))
	defer conn.Close()
	stream := ttlv.NewStream(conn, 1<<20)
	var response kmip.ResponseMessage
	if err := stream.RoundTrip(new(kmip.NewRequestMessage(kmip.V1_4, payload)), &response); err != nil {
		return err.Error(), false
	}
	item := response.BatchItem[0]
	return item.ResultMessage + asJSON(item.ResponsePayload), item.ResultStatus == kmip.ResultStatusSuccess
}

// try makes a row's call at kms1 or kms2, and repeats it while the cluster is unavailable. Only kms3 is
// asked to leave, so that a quorum remains if it does.
func (x *theft) try(r theftRow) (answer string, ok bool) {
	if r.service == "kmip" {
		return x.sendKMIP(r)
	}
	node := []string{"kms1", "kms2"}[x.random.IntN(2)]
	if r.operation == "LeaveCluster" {
		node = "kms3"
	}
	var status int
	await(x.t, r.String(), func() bool {
		answer, status = x.send(r, door{address: x.site.hosts[node].api}, x.credentials[cmp.Or(r.options["as"], "root")])
		// On a busy machine, generating an RSA key can outlast the ten seconds of a write.
		isTransient := status == http.StatusServiceUnavailable || strings.Contains(answer, "The outcome of this request is unknown")
		return !isTransient || r.isCustody()
	})
	return answer, status == http.StatusOK
}

// do makes a call that must end as its row says, and saves the members of its response.
func (x *theft) do(r theftRow) string {
	x.t.Helper()
	answer, ok := x.try(r)
	failure, mustFail := r.options["fails"]
	if !r.isCustody() && (ok == mustFail || !strings.Contains(answer, failure)) {
		x.t.Errorf("%v: unexpected response %.400q", r, answer)
		return answer
	}
	for name, value := range r.options {
		if name == "signs" {
			x.credentials[value] = credentialIn(answer)
		} else if !slices.Contains([]string{"as", "fails", "custody"}, name) {
			x.vars[name] = memberOf(answer, value)
		}
	}
	return answer
}

// memberOf returns the first text with a name in XML or JSON, even JSON within a string, or "".
func memberOf(answer, name string) string {
	answer = strings.ReplaceAll(answer, `\"`, `"`)
	found := regexp.MustCompile(`["<]` + name + `(?:": ?"|>)([^"<]*)`).FindStringSubmatch(answer)
	if found == nil {
		return ""
	}
	return found[1]
}

func credentialIn(answer string) *aws.Credentials {
	return &aws.Credentials{
		AccessKeyID:     memberOf(answer, "[Aa]ccessKeyId"),
		SecretAccessKey: memberOf(answer, "[Ss]ecretAccessKey"),
		SessionToken:    memberOf(answer, "[Ss]essionToken"),
	}
}
