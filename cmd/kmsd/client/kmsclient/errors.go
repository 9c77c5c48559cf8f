package kmsclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/internal/sys/tlserror"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Cause classifies a failed call.
type Cause int

// The causes. Only Unavailable can pass without anyone's action.
const (
	Other Cause = iota
	// Unavailable means that no endpoint gave a definitive answer.
	Unavailable
	// Misconfigured means that the Region or the credentials are missing or were rejected.
	Misconfigured
	AccessDenied
	// KeyDisabled means that the key's state forbids its use: it is disabled, pending deletion or
	// without key material.
	KeyDisabled
	KeyNotFound
	// InvalidCiphertext means that the ciphertext, its key and its encryption context do not match.
	InvalidCiphertext
)

// Error is a failed call. Its text names the cause and the next step, with foreign text escaped.
type Error struct {
	Cause Cause
	// Denial is set if a policy of a kmsd cluster has refused the call.
	Denial  *Denial
	message string
	err     error
}

func (e *Error) Error() string { return e.message }
func (e *Error) Unwrap() error { return e.err }

// CauseOf returns the cause of the first *Error in err's tree, or Other.
func CauseOf(err error) Cause {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Cause
	}
	return Other
}

// AffectsAllKeys reports whether calls with the Region's other keys would fail like this one.
func AffectsAllKeys(err error) bool {
	if unavailable, ok := errors.AsType[*transport.UnavailableError](err); ok {
		return !onlyTheKey(unavailable)
	}
	cause := CauseOf(err)
	return cause == Unavailable || cause == Misconfigured
}

// request describes a call for its error messages.
type request struct {
	// service is set by Call and Query, whose key may be any resource.
	service             string
	action, key, region string
	context             map[string]string
	// endpoint is the URL that answered, or "" for AWS's own. caBundle is as in Options.
	endpoint, caBundle string
	// signIn is the command that replaces the session, if that comes from single sign-on.
	signIn string
	// sourceProfile is the profile's name if the call goes to a source.
	sourceProfile string
	// endpointProfile is the profile's name if the endpoints come from it.
	endpointProfile string
	// caller is set for a denial that does not name the principal.
	caller string
}

// maxQuoted limits each piece of foreign text in a message.
const maxQuoted = 600

func quoted(text string) string {
	if len(text) > maxQuoted {
		text = text[:maxQuoted] + "…"
	}
	return safetext.Line(text)
}

func (r request) explain(err error) *Error {
	if errors.Is(err, context.Canceled) {
		return &Error{Cause: Other, message: "the call to KMS was canceled", err: context.Canceled}
	}
	if unavailable, ok := errors.AsType[*transport.UnavailableError](err); ok {
		return explainUnavailable("KMS", unavailable, r.sourceProfile, r.endpointProfile)
	}
	api, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		return &Error{Cause: Other, message: "calling KMS: " + quoted(err.Error()), err: err}
	}
	explain := r.explainRefusal
	if r.service != "" {
		explain = r.explainCall
	}
	cause, message := explain(api.ErrorCode(), quoted(api.ErrorMessage()))
	e := &Error{Cause: cause, message: message, err: err}
	if cause == AccessDenied && r.callsKmsd() {
		e.Denial = r.parseDenial(quoted(api.ErrorMessage()))
	}
	return e
}

func (r request) callsKmsd() bool { return r.endpoint != "" && !belongsToAWS(r.endpoint) }

func (r request) explainRefusal(code, message string) (Cause, string) {
	key := quoted(cmp.Or(r.key, "KEY"))
	subject := "the key " + key
	if r.key == "" {
		subject = "the ciphertext's key"
	}
	command := func(own, ofAWS string) string {
		if r.callsKmsd() {
			return safetext.NewCommand("kmsd key "+own, cmp.Or(keyARN.FindString(message), key)).String()
		}
		return "aws kms " + ofAWS + " --region " + r.region + " --key-id " + cmp.Or(keyARN.FindString(key+" "+message), "KEY")
	}
	switch code {
	case "DisabledException":
		return KeyDisabled, subject + " is disabled\nIts administrator can enable it: " + command("enable", "enable-key")
	case "KMSInvalidStateException":
		if retiredMaterial.matches(code, message) {
			return KeyDisabled, strings.Replace(message, ". ", ".\n", 1)
		}
		if pendingDeletion.MatchString(message) {
			return KeyDisabled, subject + " is pending deletion\nIts administrator can keep it, and then enable it: " + command("undelete", "cancel-key-deletion")
		}
		return KeyDisabled, subject + " cannot be used: " + message + "\nTo see its state: " + command("show", "describe-key")
	case "NotFoundException":
		return KeyNotFound, subject + " does not exist in " + r.region + "\nCheck the name, the Region, the account and the endpoint. A deleted key cannot decrypt anything."
	case "AccessDeniedException":
		if !r.callsKmsd() {
			return AccessDenied, "no permission: " + message
		}
		return AccessDenied, "no permission: " + message + "\nA kmsd operator can see why: " + r.explainCommand(message)
	case "InvalidCiphertextException", "IncorrectKeyException":
		return InvalidCiphertext, subject + " cannot decrypt the data key: the encryption context is wrong, or the data was changed or belongs to another key"
	case "InvalidKeyUsageException":
		return Other, subject + " is not a symmetric encryption key\nCreate one: kmsd key create NAME"
	case "UnrecognizedClientException", "InvalidSignatureException", "SignatureDoesNotMatch", "InvalidClientTokenId", "ExpiredTokenException", "ExpiredToken":
		return Misconfigured, "KMS rejected the credentials: " + message + "\n" + r.credentialsAdvice(code)
	}
	return Other, fmt.Sprintf("KMS refused %s: %s: %s", r.action, quoted(code), message)
}

// HostAdvice names the cause of a wrong signature that a correct access key does not rule out.
const HostAdvice = "If the access key is right, check that no proxy rewrites the Host header, which is signed."

// credentialsAdvice returns the next step after rejected credentials. A new session corrects no signature.
func (r request) credentialsAdvice(code string) string {
	if r.signIn != "" && !strings.Contains(code, "Signature") {
		return "Your session has ended, or is for another cluster. To sign in again: " + r.signIn +
			"\nIf that is refused, ask an administrator to check kmsd user blocked."
	}
	advice := "Check the access key or profile, the endpoint, and this machine's clock. kmsd whoami shows where each setting comes from."
	if r.sourceProfile != "" {
		advice = sourceAdvice(r.sourceProfile, "this machine's clock, and the credentials and the endpoint")
	}
	if strings.Contains(code, "Signature") {
		advice += "\n" + HostAdvice
	}
	return advice
}

var (
	keyARN          = lazyre.New(`arn:[\w-]+:kms:[\w-]+:\d+:key/[\w-]+`)
	pendingDeletion = lazyre.New(`(?i)pending ?(replica ?)?deletion`)
	// caller finds the principal in the text of AccessDeniedException.
	caller = lazyre.New(`^User: (\S+) is not authorized`)
)

// explainCommand returns the "kmsd explain" command line for a denied request.
func (r request) explainCommand(message string) string {
	principal := "PRINCIPAL"
	if match := caller.FindStringSubmatch(message); match != nil {
		principal = match[1]
	}
	key := cmp.Or(r.key, "KEY")
	command := safetext.NewCommand("kmsd explain", quoted(principal), "kms:"+r.action, quoted(key))
	if parts := strings.Split(principal, ":"); !strings.HasPrefix(key, "arn:") && len(parts) > 4 {
		command = command.Flag("--account", quoted(parts[4])).Flag("--region", quoted(r.region))
	}
	command = withContext(command, r.context)
	if endpoint, err := url.Parse(r.endpoint); err == nil && endpoint.Host != "" {
		endpoint.User = nil // the AWS configuration may have a password here
		command = command.Flag("--endpoint", quoted(endpoint.String()))
	}
	if r.caBundle != "" {
		command = command.Flag("--ca-bundle", quoted(r.caBundle))
	}
	return command.String()
}

func explainUnavailable(service string, err *transport.UnavailableError, sourceProfile, endpointProfile string) *Error {
	advice := UnavailableAdvice(err)
	switch {
	case sourceProfile != "" && (advice == networkAdvice || dependsOnFlags(err)):
		advice = sourceAdvice(sourceProfile, "the network, and endpoint_url and ca_bundle")
	case endpointProfile != "" && (advice == networkAdvice || mayNeedTLS(err)):
		advice += " The endpoint is endpoint_url in the profile " + safetext.ShellWord(endpointProfile) + "."
	}
	return &Error{Cause: Unavailable, message: service + " is unavailable: " + err.Describe(reason) + "\n" + advice, err: err}
}

const networkAdvice = "Check the endpoints and the network, and run kmsd status on a node."

// ProxyAdvice is the next step after a transport.proxyError.
const ProxyAdvice = "Check that the proxy allows and reaches the endpoint, or add the endpoint's host to NO_PROXY."

// UnavailableAdvice returns the next step after no endpoint has answered.
func UnavailableAdvice(err *transport.UnavailableError) string {
	next := networkAdvice
	if onlyTheKey(err) {
		next = "Check the key's custom key store: aws kms describe-custom-key-stores"
	} else if slices.ContainsFunc(err.Errs, versionTooOld.caused) {
		// Releasing a hold would not help here, and would rule out a rollback.
		next = "For the next step, run kmsd doctor on a node."
	} else if slices.ContainsFunc(err.Errs, upgrading.caused) {
		next = "An operator must finish the upgrade, and release any hold on the cluster version. kmsd status lists what waits for that."
	} else if transport.ProxyFailed(err) {
		next = ProxyAdvice
	} else if tlserror.OutOfDate(err) != nil {
		next = "Check this machine's clock. If it is right, that certificate must be renewed: run kmsd doctor on the node."
	} else if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		next = "Pass the CA certificate with --ca-bundle or AWS_CA_BUNDLE (kmsd ca prints it), and use a host name that the certificate lists."
	} else if slices.ContainsFunc(err.Errs, transport.ClocksDiffer) {
		next = "Check this machine's clock, and that of the node."
	} else if mayNeedTLS(err) {
		next = "The port may expect TLS: write the endpoint with https:// instead of http://."
	} else if slices.Equal(err.URLs, []string{""}) {
		next = "No endpoint is set, so the call went to AWS. For kmsd, pass --endpoint or set AWS_ENDPOINT_URL."
	}
	return next
}

// dependsOnFlags reports whether the failure may come from the CA, or from the lack of an endpoint.
func dependsOnFlags(err *transport.UnavailableError) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	wentToAWS := slices.Equal(err.URLs, []string{""})
	return untrusted || (wentToAWS && !onlyTheKey(err))
}

// onlyTheKey reports whether an endpoint is working, but could not reach the key in its HSM.
func onlyTheKey(e *transport.UnavailableError) bool {
	return slices.ContainsFunc(e.Errs, func(err error) bool { return transport.Code(err) == "KeyUnavailableException" })
}

// mayNeedTLS reports whether an http:// endpoint reacted as a TLS port does: with a status 400 that
// is not from KMS, or by closing the connection.
func mayNeedTLS(e *transport.UnavailableError) bool {
	for i, err := range e.Errs {
		rejected := transport.Status(err) == http.StatusBadRequest && transport.Code(err) == ""
		closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
		if strings.HasPrefix(e.URLs[i], "http://") && (rejected || closed) {
			return true
		}
	}
	return false
}

func (c *Client) explainCredentials(err error) *Error {
	if explained, ok := errors.AsType[*Error](err); ok {
		return explained
	}
	if errors.Is(err, context.Canceled) {
		return &Error{Cause: Other, message: "the search for credentials was canceled", err: context.Canceled}
	}
	if unavailable, ok := errors.AsType[*transport.UnavailableError](err); ok {
		return explainUnavailable("STS, which issues the profile's credentials,", unavailable, c.sources.sourceProfile(), c.endpointProfile())
	}
	if errors.Is(err, errNoSession) {
		return &Error{Cause: Misconfigured, message: "no AWS credentials: " + err.Error(), err: err}
	}
	cause := Misconfigured
	if _, network := errors.AsType[*net.OpError](err); network || errors.Is(err, context.DeadlineExceeded) {
		cause = Unavailable // the credentials come from a service that may be reachable later
	}
	why := reason(err)
	if call, ok := errors.AsType[*smithy.OperationError](err); ok && call.Service() == imds.ServiceID { // the SDK looks there last
		if mistake := c.sources.whyNoKey(); mistake != "" {
			return &Error{Cause: cause, message: "no AWS credentials: " + mistake, err: err}
		}
		if cause == Misconfigured {
			why = "none are set, and this machine has no EC2 role"
		}
	}
	return &Error{Cause: cause, message: "no AWS credentials: " + why + "\n" + c.credentialsAdvice(err), err: err}
}

// credentialsAdvice does not recommend an access key to a pod or CI job whose token was refused, to a person
// who must sign in, or for a source.
func (c *Client) credentialsAdvice(err error) string {
	if c.target.withheld {
		return hiddenAdvice
	}
	if transport.ProxyFailed(err) {
		return ProxyAdvice
	}
	call, called := errors.AsType[*smithy.OperationError](err)
	_, refused := errors.AsType[smithy.APIError](err)
	if called && refused && call.Operation() == "AssumeRoleWithWebIdentity" {
		return "Check that the role exists, and that it trusts the token's issuer, audience and subject, and a job's branch. A pod's subject names its service account."
	}
	if advice := c.sources.signInAdvice(); advice != "" {
		return advice
	}
	if profile := c.sources.sourceProfile(); profile != "" {
		return sourceAdvice(profile, "the credentials")
	}
	return "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or select a profile with --profile or AWS_PROFILE. kmsd login saves one."
}

// reason returns the part of the SDK's error that tells the user something.
func reason(err error) string {
	if transport.ProxyFailed(err) {
		return quoted(transport.Reason(err))
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "no response in time"
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return quoted(transport.Reason(failed))
	}
	if api, ok := errors.AsType[smithy.APIError](err); ok && api.ErrorCode() != "UnknownError" {
		return quoted(api.ErrorCode() + ": " + api.ErrorMessage())
	}
	if status := transport.Status(err); status != 0 {
		return fmt.Sprintf("HTTP status %d, which is not a response of KMS", status)
	}
	return quoted(err.Error())
}
