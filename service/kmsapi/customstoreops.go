package kmsapi

import (
	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

func (a *api) customStoreOps() []*service.Operation {
	traits := func(name string, once bool) service.Traits {
		return service.Traits{Service: serviceName, Name: name, Once: once, Identity: "kms:" + name, CallerAccount: true}
	}
	return []*service.Operation{
		service.Op[wire.CreateCustomKeyStoreRequest, wire.CreateCustomKeyStoreResponse]{
			Traits: traits("CreateCustomKeyStore", true),
			Check:  checkCreateStore,
			Params: func(in *wire.CreateCustomKeyStoreRequest, p *audit.Params) {
				p.String("customKeyStoreName", in.CustomKeyStoreName)
				if in.CustomKeyStoreType != "" {
					p.String("customKeyStoreType", in.CustomKeyStoreType)
				}
				p.OptString("cloudHsmClusterId", in.CloudHsmClusterId)
				createSettings(in).record(p)
			},
			Write: a.createStore, Repeat: createdStore,
		}.Operation(),
		service.Op[wire.UpdateCustomKeyStoreRequest, wire.UpdateCustomKeyStoreResponse]{
			Traits: traits("UpdateCustomKeyStore", false),
			Params: func(in *wire.UpdateCustomKeyStoreRequest, p *audit.Params) {
				p.String("customKeyStoreId", in.CustomKeyStoreId)
				p.OptString("newCustomKeyStoreName", in.NewCustomKeyStoreName)
				p.OptString("cloudHsmClusterId", in.CloudHsmClusterId)
				updateSettings(in).record(p)
			},
			Write: a.updateStore, Repeat: emptyResponse[wire.UpdateCustomKeyStoreResponse],
		}.Operation(),
		service.Op[wire.ConnectCustomKeyStoreRequest, wire.ConnectCustomKeyStoreResponse]{
			Traits: traits("ConnectCustomKeyStore", false),
			Params: func(in *wire.ConnectCustomKeyStoreRequest, p *audit.Params) {
				p.String("customKeyStoreId", in.CustomKeyStoreId)
			},
			Write: a.connectStore, Repeat: emptyResponse[wire.ConnectCustomKeyStoreResponse],
		}.Operation(),
		service.Op[wire.DisconnectCustomKeyStoreRequest, wire.DisconnectCustomKeyStoreResponse]{
			Traits: traits("DisconnectCustomKeyStore", false),
			Params: func(in *wire.DisconnectCustomKeyStoreRequest, p *audit.Params) {
				p.String("customKeyStoreId", in.CustomKeyStoreId)
			},
			Write: disconnectStore, Repeat: emptyResponse[wire.DisconnectCustomKeyStoreResponse],
		}.Operation(),
		service.Op[wire.DeleteCustomKeyStoreRequest, wire.DeleteCustomKeyStoreResponse]{
			Traits: traits("DeleteCustomKeyStore", true),
			Params: func(in *wire.DeleteCustomKeyStoreRequest, p *audit.Params) {
				p.String("customKeyStoreId", in.CustomKeyStoreId)
			},
			Write: deleteStore, Repeat: emptyResponse[wire.DeleteCustomKeyStoreResponse],
		}.Operation(),
		service.Op[wire.DescribeCustomKeyStoresRequest, wire.DescribeCustomKeyStoresResponse]{
			Traits: traits("DescribeCustomKeyStores", false),
			Check:  checkDescribeStores, Params: describeStoresParams,
			Read: describeStores,
		}.Operation(),
	}
}

// emptyResponse responds to a retry of a write that was already applied, without calling the proxy
// again.
func emptyResponse[Out any](*service.Request, *fsm.IdempotencyRecord) (*Out, error) {
	return new(Out), nil
}

// The values of XksProxyConnectivity.
const (
	publicEndpoint  = "PUBLIC_ENDPOINT"
	endpointService = "VPC_ENDPOINT_SERVICE"
)

// proxySettings holds the XKS proxy parameters of a request. Omitted parameters are zero.
type proxySettings struct {
	connectivity                   string
	endpoint, path, service, owner *string
	credential                     *wire.XksProxyAuthenticationCredentialType
}

func createSettings(in *wire.CreateCustomKeyStoreRequest) proxySettings {
	return proxySettings{in.XksProxyConnectivity, in.XksProxyUriEndpoint, in.XksProxyUriPath,
		in.XksProxyVpcEndpointServiceName, in.XksProxyVpcEndpointServiceOwner, in.XksProxyAuthenticationCredential}
}

func updateSettings(in *wire.UpdateCustomKeyStoreRequest) proxySettings {
	return proxySettings{in.XksProxyConnectivity, in.XksProxyUriEndpoint, in.XksProxyUriPath,
		in.XksProxyVpcEndpointServiceName, in.XksProxyVpcEndpointServiceOwner, in.XksProxyAuthenticationCredential}
}

// record adds all settings except the credential to the audit record.
func (s proxySettings) record(p *audit.Params) {
	if s.connectivity != "" {
		p.String("xksProxyConnectivity", s.connectivity)
	}
	p.OptString("xksProxyUriEndpoint", s.endpoint)
	p.OptString("xksProxyUriPath", s.path)
	p.OptString("xksProxyVpcEndpointServiceName", s.service)
	p.OptString("xksProxyVpcEndpointServiceOwner", s.owner)
}

// The values of CustomKeyStoreType.
const (
	cloudHSMStore = "AWS_CLOUDHSM" // the default
	externalStore = "EXTERNAL_KEY_STORE"
)

var errNotExternal = invalid("The parameters of an external key store proxy are valid only for a CustomKeyStoreType of EXTERNAL_KEY_STORE.")

var errNotCloudHSM = invalid("CloudHsmClusterId, KeyStorePassword and TrustAnchorCertificate are valid only for a CustomKeyStoreType of AWS_CLOUDHSM.")

func checkCreateStore(in *wire.CreateCustomKeyStoreRequest) error {
	s, external := createSettings(in), in.CustomKeyStoreType == externalStore
	switch {
	case !external && s != proxySettings{}:
		return errNotExternal
	case !external && (in.CloudHsmClusterId == nil || in.KeyStorePassword == nil || in.TrustAnchorCertificate == nil):
		return invalid("You must specify CloudHsmClusterId, KeyStorePassword and TrustAnchorCertificate for a CustomKeyStoreType of AWS_CLOUDHSM.")
	case external && (in.CloudHsmClusterId != nil || in.KeyStorePassword != nil || in.TrustAnchorCertificate != nil):
		return errNotCloudHSM
	case external && (s.connectivity == "" || s.credential == nil || s.endpoint == nil || s.path == nil):
		return invalid("You must specify XksProxyConnectivity, XksProxyAuthenticationCredential, XksProxyUriEndpoint and XksProxyUriPath for a CustomKeyStoreType of EXTERNAL_KEY_STORE.")
	}
	return nil
}

func checkDescribeStores(in *wire.DescribeCustomKeyStoresRequest) error {
	if in.CustomKeyStoreId != nil && in.CustomKeyStoreName != nil {
		return invalid("You can specify either CustomKeyStoreId or CustomKeyStoreName, but not both.")
	}
	return nil
}

func describeStoresParams(in *wire.DescribeCustomKeyStoresRequest, p *audit.Params) {
	p.OptString("customKeyStoreId", in.CustomKeyStoreId)
	p.OptString("customKeyStoreName", in.CustomKeyStoreName)
	audit.OptInt(p, "limit", in.Limit)
	p.OptString("marker", in.Marker)
}
