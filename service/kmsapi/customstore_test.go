package kmsapi_test

import (
	"bytes"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Bodies of the operations on custom key stores.
const (
	toCreateStore = `{"CustomKeyStoreName":"new","CustomKeyStoreType":"EXTERNAL_KEY_STORE","XksProxyConnectivity":"PUBLIC_ENDPOINT","XksProxyUriEndpoint":"https://xks.example.com",` +
		`"XksProxyUriPath":"/kms/xks/v1","XksProxyAuthenticationCredential":{"AccessKeyId":"` + fakeproxy.KeyID + `","RawSecretAccessKey":"` + fakeproxy.Secret + `"}}`
	byStore = `{"CustomKeyStoreId":"$STORE"}`
)

func ofStores(op string) bool { return strings.Contains(op, "CustomKeyStore") }

// custom is a connected custom key store with its proxy.
type custom struct {
	*testkit.Solo
	proxy *fakeproxy.Proxy
	id    string
	ref   obj
}

func newCustom(t testing.TB, s *testkit.Solo) *custom {
	t.Helper()
	c := &custom{Solo: s, proxy: fakeproxy.Start(t)}
	s.Apply(t, fakeproxy.SetRoutes(c.proxy.Route()))
	n := len(s.Machine.View().CustomKeyStores(testkit.Account, testkit.Region))
	c.ref = s.Must(t, "CreateCustomKeyStore", storeNamed(t, "s"+strconv.Itoa(n)))
	c.id = c.ref["CustomKeyStoreId"].(string)
	s.Must(t, "ConnectCustomKeyStore", c.ref)
	return c
}

// storeFor returns a store that the operation works with.
func storeFor(t testing.TB, s *testkit.Solo, op string) string {
	c := newCustom(t, s)
	if op != "DisconnectCustomKeyStore" {
		s.Must(t, "DisconnectCustomKeyStore", c.ref)
	}
	return c.id
}

func storeNamed(t testing.TB, name string) obj {
	return with(parse(t, toCreateStore), obj{"CustomKeyStoreName": name, "XksProxyUriPath": "/" + name + "/kms/xks/v1"})
}

func (c *custom) keyBody(external string) obj {
	return with(c.ref, obj{"Origin": "EXTERNAL_KEY_STORE", "XksKeyId": external})
}

func (c *custom) newKey(t *testing.T, external string) string {
	t.Helper()
	return c.Must(t, "CreateKey", c.keyBody(external))["KeyMetadata"].(obj)["KeyId"].(string)
}

func (c *custom) described(t *testing.T) obj {
	t.Helper()
	return c.Must(t, "DescribeCustomKeyStores", c.ref)["CustomKeyStores"].([]any)[0].(obj)
}

// refuses is for errors of which AWS publishes no text.
func (c *custom) refuses(t *testing.T, op string, body obj, code string) {
	t.Helper()
	if _, refusal := c.Do(t, testkit.Root, op, body); refusal == nil || refusal.Code != code+"Exception" {
		t.Errorf("%s %v: got %v, want %s", op, body, refusal, code)
	}
}

func TestCustomStoreLifecycle(t *testing.T) {
	t.Parallel()
	c := newCustom(t, testkit.Start(t))
	if !regexp.MustCompile(`^cks-[0-9a-f]{17}$`).MatchString(c.id) {
		t.Errorf("the id is %s", c.id)
	}
	wantJSON(t, c.described(t), `{"CustomKeyStoreId":"`+c.id+`","CustomKeyStoreName":"s0","ConnectionState":"CONNECTED","CreationDate":1795521600.345,"CustomKeyStoreType":"EXTERNAL_KEY_STORE",
		"XksProxyConfiguration":{"AccessKeyId":"ABCDE234567ABCDE234567","Connectivity":"PUBLIC_ENDPOINT","UriEndpoint":"https://xks.example.com","UriPath":"/s0/kms/xks/v1"}}`)
	c.refuses(t, "DeleteCustomKeyStore", c.ref, "CustomKeyStoreInvalidState")
	c.refuses(t, "UpdateCustomKeyStore", with(c.ref, obj{"XksProxyUriEndpoint": "https://XKS.example.com"}), "CustomKeyStoreInvalidState")
	c.Must(t, "UpdateCustomKeyStore", with(c.ref, obj{"NewCustomKeyStoreName": "b", "XksProxyUriPath": "/b/kms/xks/v1"}))
	c.Must(t, "DescribeCustomKeyStores", obj{"CustomKeyStoreName": "b"})

	id := c.newKey(t, "k")
	key, blob := obj{"KeyId": id}, obj{"CiphertextBlob": c.NewBlob(t, id)}
	after := func(op string, body obj, state string) {
		t.Helper()
		c.Must(t, op, body)
		if m := c.Must(t, "DescribeKey", key)["KeyMetadata"].(obj); m["KeyState"] != state || m["Enabled"] != (state == "Enabled") {
			t.Errorf("after %s: got %v, want %s", op, m, state)
		}
	}
	after("DisconnectCustomKeyStore", c.ref, "Unavailable")
	wantOutcome(t, c.Call(t, testkit.Root, "Decrypt", blob), outcome{"KMSInvalidStateException", testkit.ARN(id) + " is unavailable."})
	c.refuses(t, "DisconnectCustomKeyStore", c.ref, "CustomKeyStoreInvalidState")
	c.refuses(t, "CreateKey", c.keyBody("l"), "CustomKeyStoreInvalidState")
	c.Must(t, "UpdateCustomKeyStore", with(c.ref, obj{"XksProxyUriEndpoint": "https://XKS.example.com"}))
	after("DisableKey", key, "Unavailable")
	after("ConnectCustomKeyStore", c.ref, "Disabled")
	after("EnableKey", key, "Enabled")
	c.Must(t, "Decrypt", blob)
	c.proxy.Answer(500, "")
	after("ConnectCustomKeyStore", c.ref, "Enabled")
	after("ScheduleKeyDeletion", key, "PendingDeletion")
	after("DisconnectCustomKeyStore", c.ref, "PendingDeletion")
	c.refuses(t, "DeleteCustomKeyStore", c.ref, "CustomKeyStoreHasCMKs")

	k, _ := c.Machine.View().Key(testkit.Region, id)
	c.Advance(31 * 24 * time.Hour)
	c.Apply(t, fsm.DeleteKey{Account: k.Account, Region: k.Region, KeyID: id, DeletionDate: k.DeletionDate})
	c.Must(t, "DeleteCustomKeyStore", c.ref)
	wantJSON(t, c.Must(t, "DescribeCustomKeyStores", obj{}), `{"CustomKeyStores":[],"Truncated":false}`)
}

func TestCustomStoresOfOthers(t *testing.T) {
	t.Parallel()
	c := newCustom(t, testkit.Start(t))
	for _, who := range []testkit.Caller{testkit.Other, testkit.Root.In("eu-west-1")} {
		for op := range strings.FieldsSeq("ConnectCustomKeyStore DisconnectCustomKeyStore UpdateCustomKeyStore DeleteCustomKeyStore DescribeCustomKeyStores CreateKey") {
			wantOutcome(t, c.Call(t, who, op, c.keyBody("k")), outcome{"CustomKeyStoreNotFoundException", "The custom key store does not exist."})
		}
		c.MustAs(t, who, "CreateCustomKeyStore", storeNamed(t, "s0"))
	}
}

// AWS: CreateCustomKeyStore, "Uniqueness requirements", and the errors of endpoint services.
func TestCustomStoreSettings(t *testing.T) {
	t.Parallel()
	const service = "com.amazonaws.vpce.us-east-1.vpce-svc-"
	c := newCustom(t, testkit.Start(t))
	a, b := c.proxy.Route(), c.proxy.Route()
	a.Name, a.Service, b.Name, b.Service = "a.example.com", service+"a", "b.example.com", service+"b"
	c.Apply(t, fakeproxy.SetRoutes(a, b, c.proxy.Route()))
	private := func(host, name string) obj {
		return obj{"XksProxyConnectivity": "VPC_ENDPOINT_SERVICE", "XksProxyUriEndpoint": "https://" + host + ".example.com", "XksProxyVpcEndpointServiceName": service + name}
	}
	c.proxy.Answer(500, "") // it is not asked yet
	c.Must(t, "CreateCustomKeyStore", with(storeNamed(t, "a"), private("a", "a")))
	c.proxy.Set(fakeproxy.Manager)
	c.ref = c.Must(t, "CreateCustomKeyStore", storeNamed(t, "changed"))
	for _, row := range []struct {
		body obj
		code string
	}{
		{obj{"CustomKeyStoreName": "s0", "NewCustomKeyStoreName": "s0"}, "CustomKeyStoreNameInUse"},
		{obj{"XksProxyUriEndpoint": "https://XKS.example.com.", "XksProxyUriPath": "/s0/kms/xks/v1"}, "XksProxyUriInUse"},
		{obj{"XksProxyUriEndpoint": "https://a.example.com"}, "XksProxyUriEndpointInUse"},
		{private("b", "a"), "XksProxyVpcEndpointServiceInUse"},
		{private("b", "c"), "XksProxyVpcEndpointServiceNotFound"},
		{private("c", "b"), "XksProxyVpcEndpointServiceInvalidConfiguration"},
		{obj{"XksProxyConnectivity": "VPC_ENDPOINT_SERVICE"}, "Validation"},
		{obj{"XksProxyVpcEndpointServiceName": service + "b"}, "Validation"},
		{obj{"XksProxyUriEndpoint": "https://xks.example.com:8443"}, "Validation"},
		{obj{"KeyStorePassword": "password"}, "Validation"},
	} {
		c.refuses(t, "CreateCustomKeyStore", with(storeNamed(t, "new"), row.body), row.code)
		c.refuses(t, "UpdateCustomKeyStore", with(c.ref, row.body), row.code)
	}
	for member := range storeNamed(t, "new") {
		c.refuses(t, "CreateCustomKeyStore", with(storeNamed(t, "new"), obj{member: nil}), "Validation")
	}
	c.refuses(t, "CreateCustomKeyStore", obj{"CustomKeyStoreName": "h"}, "Validation")
	c.refuses(t, "CreateCustomKeyStore", obj{"CustomKeyStoreName": "h", "CloudHsmClusterId": "cluster-234abcdefAB", "KeyStorePassword": "password", "TrustAnchorCertificate": "c"}, "CloudHsmClusterNotFound")

	c.Must(t, "UpdateCustomKeyStore", with(c.ref, private("b", "b")))
	wantJSON(t, c.described(t)["XksProxyConfiguration"], `{"AccessKeyId":"ABCDE234567ABCDE234567","Connectivity":"VPC_ENDPOINT_SERVICE","UriEndpoint":"https://b.example.com",
		"UriPath":"/changed/kms/xks/v1","VpcEndpointServiceName":"`+service+`b","VpcEndpointServiceOwner":"111122223333"}`)
	c.Apply(t, fakeproxy.SetRoutes(c.proxy.Route()))
	c.Must(t, "ConnectCustomKeyStore", c.ref)
	wantJSON(t, c.described(t)["ConnectionErrorCode"], `"XKS_VPC_ENDPOINT_SERVICE_NOT_FOUND"`)
}

func TestCustomStoreQuotasAndPages(t *testing.T) {
	t.Parallel()
	c := newCustom(t, testkit.Start(t))
	for i := range 9 {
		c.Must(t, "CreateCustomKeyStore", storeNamed(t, strconv.Itoa(i)))
	}
	c.refuses(t, "CreateCustomKeyStore", storeNamed(t, "eleventh"), "LimitExceeded")
	c.Must(t, "UpdateCustomKeyStore", with(c.ref, obj{"NewCustomKeyStoreName": "tenth"}))
	first := c.Must(t, "DescribeCustomKeyStores", obj{"Limit": 7})
	rest := c.Must(t, "DescribeCustomKeyStores", obj{"Limit": 3, "Marker": first["NextMarker"]})
	if len(first["CustomKeyStores"].([]any)) != 7 || first["Truncated"] != true || len(rest["CustomKeyStores"].([]any)) != 3 || rest["Truncated"] != false {
		t.Errorf("got %v and %v", first, rest)
	}
	c.refuses(t, "DescribeCustomKeyStores", obj{"Marker": "x"}, "InvalidMarker")
	c.refuses(t, "DescribeCustomKeyStores", with(c.ref, obj{"CustomKeyStoreName": "tenth"}), "Validation")

	c.Apply(t, fsm.SetConfig{Throttle: fsm.NewThrottle([]fsm.Rate{{Quota: "custom-key-store", Milli: 1000}})})
	c.NewBlob(t, c.newKey(t, "a"))
	c.refuses(t, "Encrypt", obj{"KeyId": c.newKey(t, "b"), "Plaintext": "AA=="}, "Throttling")
	c.NewBlob(t, c.NewKey(t))
}

// A write whose answer is lost between nodes is answered as the first time.
func TestCustomStoreRetries(t *testing.T) {
	t.Parallel()
	c := newCustom(t, testkit.Start(t))
	c.Lost = func(fsm.Command) error { return awstypes.ErrOutcomeUnknown }
	c.newKey(t, "k")
	ref := c.Must(t, "CreateCustomKeyStore", toCreateStore)
	for verb := range strings.FieldsSeq("Connect Update Disconnect Delete") {
		wantJSON(t, c.Must(t, verb+"CustomKeyStore", ref), `{}`)
	}
}

func TestCustomStoreRecords(t *testing.T) {
	t.Parallel()
	s, kept := testkit.Start(t), new(bytes.Buffer)
	s.Logger = slog.New(slog.NewTextHandler(kept, nil))
	s.Service = s.NewService()
	c := newCustom(t, s)
	a := c.Call(t, testkit.Root, "CreateCustomKeyStore", toCreateStore)
	wantJSON(t, c.Record(t, a)["requestParameters"], `{"customKeyStoreName":"new","customKeyStoreType":"EXTERNAL_KEY_STORE","xksProxyConnectivity":"PUBLIC_ENDPOINT",
		"xksProxyUriEndpoint":"https://xks.example.com","xksProxyUriPath":"/kms/xks/v1"}`)
	wantJSON(t, c.Record(t, a)["responseElements"], `{"customKeyStoreId":"`+a.Body["CustomKeyStoreId"].(string)+`"}`)
	wantJSON(t, c.Record(t, c.Call(t, testkit.Root, "DeleteCustomKeyStore", a.Body))["additionalEventData"], `{"customKeyStoreName":"new"}`)
	a = c.Call(t, testkit.Root, "GenerateDataKey", obj{"KeyId": c.newKey(t, "k"), "KeySpec": "AES_256"})
	wantJSON(t, c.Record(t, a)["additionalEventData"], `{"customKeyStoreId":"`+c.id+`","xksKeyId":"k","keyMaterialId":"`+a.Body["KeyMaterialId"].(string)+`"}`)

	update := with(c.ref, parse(t, toCreateStore))
	c.Must(t, "UpdateCustomKeyStore", update)
	c.refuses(t, "CreateCustomKeyStore", parse(t, fill(toCreateStore, "=", "=!")), "Validation")
	c.proxy.Answer(401, `{"errorName":"AuthenticationFailedException","errorMessage":"`+fakeproxy.Secret+`"}`)
	c.refuses(t, "UpdateCustomKeyStore", update, "XksProxyIncorrectAuthenticationCredential")
	if err := c.Machine.Snapshot().Persist(kept); err != nil {
		t.Fatal(err)
	}
	if secret := fakeproxy.Secret[:30]; c.CountInAuditLog(t, secret) > 0 || strings.Contains(kept.String(), secret) {
		t.Error("the secret is in a record, in the log or in the state")
	}
}
