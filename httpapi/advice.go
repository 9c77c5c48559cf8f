package httpapi

import (
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// These add a message for the requests that people get wrong by hand. No SDK sends them.
var (
	errNoCall = &awstypes.Error{Code: awstypes.CodeUnknownOperation, Message: "This is the API of kmsd. Send a signed POST with a header such as " +
		"X-Amz-Target: TrentService.GenerateRandom, or run kmsd api. The web console is at /console/, and the health check at /readyz."}
	errContentType = &awstypes.Error{
		Code: awstypes.CodeUnknownOperation, Message: "The Content-Type must be application/x-amz-json-1.1 or application/json. With curl, use --json instead of -d.",
	}
	errNoService = &awstypes.Error{
		Code: awstypes.CodeUnknownOperation, Message: "X-Amz-Target must name the service too, as in TrentService.GenerateRandom.",
	}
)

// withCurlAdvice completes the errors for which AWS gives no remedy. Other clients get AWS's text.
func (x *exchange) withCurlAdvice(e *awstypes.Error) *awstypes.Error {
	if !strings.HasPrefix(x.r.UserAgent(), "curl/") || x.r.Header["X-Amz-Target"] == nil {
		return e
	}
	var message string
	switch {
	case e.Code == awstypes.CodeMissingAuthentication:
		message = e.Message + ". Sign the request with --aws-sigv4 aws:amz:REGION:SERVICE and --user ACCESS_KEY_ID:SECRET_ACCESS_KEY."
	case e.Code == awstypes.CodeUnknownOperation && e.Message == "":
		message = "Send a POST to the path /. X-Amz-Target is TrentService for KMS, secretsmanager or AmazonSSM, then a dot and the operation, " +
			"as in TrentService.GenerateRandom. Case matters."
	case e.Code == awstypes.CodeSerialization && e.Message == "":
		message = `The body must be a JSON object. In a shell, quote it like '{"NumberOfBytes":16}'.`
	default:
		return e
	}
	return &awstypes.Error{Code: e.Code, Message: message}
}
