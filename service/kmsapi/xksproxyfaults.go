package kmsapi

import (
	"cmp"
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmsapi/xksclient"
)

// The faults of a store whose VPC endpoint service has no matching route.
const (
	noService    xksclient.Fault = "no route has the store's endpoint service"
	otherService xksclient.Fault = "the route with the store's endpoint service is for another name"
)

// A failure describes how a proxy fault is reported to callers. The message is the same for all
// operations.
type failure struct {
	store      string // the error of CreateCustomKeyStore and UpdateCustomKeyStore
	connection string // the ConnectionErrorCode after ConnectCustomKeyStore
	newKey     string // the error of CreateKey. Default: CustomKeyStoreInvalidStateException
	use        string // the error of cryptographic operations. Default: KMSInvalidStateException
	text       string
}

const (
	notReachable    = "XKS_PROXY_NOT_REACHABLE"
	timedOut        = "XKS_PROXY_TIMED_OUT"
	invalidResponse = "XKS_PROXY_INVALID_RESPONSE"

	proxyRejected = "The external key store proxy rejected the request "
	retryOrReport = " Retry the request. If you see this error repeatedly, report it to your external key store proxy administrator."
)

// failures follows AWS's "Troubleshooting external key stores" and, for cases that it does not
// cover, "External Key Store Proxy API", Error codes.
var failures = map[xksclient.Fault]failure{
	xksclient.Unreachable: {store: awstypes.CodeXksUnreachable, connection: notReachable,
		text: "AWS KMS cannot communicate with the external key store proxy. This might be a transient network issue. If you see this error repeatedly, " +
			"verify that your external key store proxy is active and is connected to the network, and that its endpoint URI is correct in your external key store."},
	xksclient.BadTLS: {store: awstypes.CodeXksInvalidConfiguration, connection: "XKS_PROXY_INVALID_TLS_CONFIGURATION",
		text: "AWS KMS cannot establish a TLS connection to the external key store proxy. Verify the TLS configuration, including its certificate."},
	xksclient.TimedOut: {store: awstypes.CodeXksUnreachable, connection: timedOut,
		text: "AWS KMS rejected the request because the external key store proxy did not respond in time." + retryOrReport},
	xksclient.DependencyTimeout: {store: awstypes.CodeXksUnreachable, connection: timedOut,
		text: "The external key store proxy did not respond to the request in the time allotted." + retryOrReport},
	xksclient.Malformed: {store: awstypes.CodeXksInvalidResponse, connection: invalidResponse,
		text: "AWS KMS cannot interpret the response from the external key store proxy. If you see this error repeatedly, consult your external key store proxy administrator."},
	xksclient.Unhealthy: {store: awstypes.CodeXksUnreachable, connection: notReachable,
		text: "The external key store proxy is in an unhealthy state. If you see this message repeatedly, notify your external key store proxy administrator."},
	xksclient.Unauthenticated: {store: awstypes.CodeXksIncorrectCredential, connection: "INVALID_CREDENTIALS",
		text: proxyRejected + "because it could not authenticate AWS KMS. Verify the credentials for your external key store and update if necessary."},
	xksclient.AccessDenied: {store: awstypes.CodeXksInvalidConfiguration, connection: "XKS_PROXY_ACCESS_DENIED",
		text: "The external key store proxy denied access to the operation. Verify that the user and the external key are both authorized for this operation, and try the request again."},
	xksclient.InvalidPath: {store: awstypes.CodeXksInvalidConfiguration, connection: "XKS_PROXY_INVALID_CONFIGURATION",
		text: proxyRejected + "because of an invalid URI path. Verify the URI path for your external key store and update if necessary."},
	xksclient.Throttled: {store: awstypes.CodeXksUnreachable, connection: notReachable,
		text: proxyRejected + "due to a very high request rate. Reduce the frequency of your calls using KMS keys in this external key store."},
	xksclient.Internal: {store: awstypes.CodeXksInvalidResponse, connection: invalidResponse,
		text: proxyRejected + "because it cannot communicate with the external key manager. " +
			"Verify that the external key store proxy configuration is correct and that the external key manager is available."},
	xksclient.Unsupported: {store: awstypes.CodeXksInvalidResponse, connection: invalidResponse,
		text: proxyRejected + "because it does not support the requested cryptographic operation."},
	xksclient.KeyNotFound: {store: awstypes.CodeXksInvalidResponse, connection: invalidResponse, newKey: awstypes.CodeXksKeyNotFound,
		text: proxyRejected + "because it could not find the external key."},
	xksclient.InvalidState: {store: awstypes.CodeXksInvalidResponse, connection: invalidResponse, newKey: awstypes.CodeXksKeyInvalid,
		text: proxyRejected + "because the external key is not enabled in the external key manager."},
	xksclient.InvalidKeyUsage: {store: awstypes.CodeXksInvalidResponse, connection: invalidResponse, newKey: awstypes.CodeXksKeyInvalid,
		text: proxyRejected + "because the external key does not support the requested operation."},
	xksclient.InvalidCiphertext: {store: awstypes.CodeXksInvalidResponse, connection: invalidResponse,
		text: proxyRejected + "because the specified ciphertext or additional authenticated data is corrupted, missing, or otherwise invalid."},

	// AWS publishes no texts for these.
	xksclient.Overloaded: {store: awstypes.CodeThrottling, newKey: awstypes.CodeThrottling, use: awstypes.CodeThrottling,
		text: "Too many requests are waiting for the external key store proxy. Reduce the frequency of your calls using KMS keys in this external key store."},
	noService: {store: awstypes.CodeXksServiceNotFound, connection: "XKS_VPC_ENDPOINT_SERVICE_NOT_FOUND",
		text: "AWS KMS cannot find the VPC endpoint service. The operator of this cluster names such services in the setting xks.routes."},
	otherService: {store: awstypes.CodeXksServiceInvalid, connection: "XKS_VPC_ENDPOINT_SERVICE_INVALID_CONFIGURATION",
		text: "The private DNS name of the VPC endpoint service does not match the XksProxyUriEndpoint."},
}

func failureOf(err error) (failure, bool) {
	fault, _ := errors.AsType[xksclient.Fault](err)
	f, ok := failures[fault]
	return f, ok
}

// storeFailure converts a proxy fault into the error of an operation on the store. It returns other
// errors, and nil, unchanged.
func storeFailure(err error) error {
	if f, ok := failureOf(err); ok {
		return &awstypes.Error{Code: f.store, Message: f.text}
	}
	return err
}

// newKeyFailure is storeFailure for CreateKey.
func newKeyFailure(err error) error {
	if f, ok := failureOf(err); ok {
		return &awstypes.Error{Code: cmp.Or(f.newKey, awstypes.CodeCustomKeyStoreInvalidState), Message: f.text}
	}
	return err
}

// useFailure is storeFailure for cryptographic operations.
func useFailure(err error) error {
	if f, ok := failureOf(err); ok {
		return &awstypes.Error{Code: cmp.Or(f.use, awstypes.CodeInvalidState), Message: f.text}
	}
	return err
}
