package transport

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

const (
	// maxResponse limits a response, in bytes.
	maxResponse = 16 << 20
	// RequestIDHeader identifies a call in the audit log.
	RequestIDHeader = "X-Amzn-Requestid"
	// noCode is the SDK's error code for a response that has none.
	noCode = "UnknownError"
)

// Checked returns an HTTP client that rejects the successes of other web servers, and reports stale
// responses to Failover.
func Checked(client aws.HTTPClient) aws.HTTPClient {
	return smithyhttp.ClientDoFunc(func(request *http.Request) (*http.Response, error) {
		response, err := client.Do(request)
		if err != nil {
			return nil, err
		}
		if response.StatusCode < http.StatusMultipleChoices && !fromService(response.Header) {
			response.Body.Close()
			return nil, &ResponseError{Status: response.StatusCode, Header: response.Header}
		}
		reportStale(request.Context(), response.Header)
		return response, nil
	})
}

// fromService recognizes a response by its request ID or, for compatible services that assign none, by
// AWS's media type. A web page behind one of AWS's gateways has a request ID too.
func fromService(h http.Header) bool {
	mediaType := h.Get("Content-Type")
	if strings.HasPrefix(mediaType, "text/html") {
		return false
	}
	return h.Get(RequestIDHeader) != "" || strings.HasPrefix(mediaType, "application/x-amz-json")
}

// A ResponseError is any response but the service's success.
type ResponseError struct {
	Status int
	Header http.Header
	Body   []byte
	// Code is empty if the response is not from the service.
	Code, Message string
}

func (e *ResponseError) Error() string {
	if e.Code == "" {
		return fmt.Sprintf("the response is not from kmsd: %d %s", e.Status, http.StatusText(e.Status))
	}
	return strings.TrimSuffix(e.Code+": "+e.Message, ": ")
}

// Unwrap returns the error that the SDK would return for the response.
func (e *ResponseError) Unwrap() error {
	return &smithy.GenericAPIError{Code: cmp.Or(e.Code, noCode), Message: e.Message}
}

// UnknownPath reports whether a node lacks the path. Except to a POST, it says so only in a header.
func (e *ResponseError) UnknownPath() bool {
	return e.Code == "" && e.Header.Get("x-amzn-ErrorType") == "UnknownOperationException"
}

func readResponse(response *http.Response) ([]byte, error) {
	body, err := bounded.ReadAll(response.Body, maxResponse)
	switch {
	case bounded.IsTooLong(err):
		return nil, fmt.Errorf("the response is larger than %d bytes", maxResponse)
	case err != nil:
		return nil, fmt.Errorf("reading the response: %w", err)
	case response.StatusCode == http.StatusOK:
		return body, nil
	}
	var e struct {
		Code    string `json:"__type" xml:"Error>Code"`
		Message string `xml:"Error>Message"`
	}
	if json.Unmarshal(body, &e) != nil {
		_ = xml.Unmarshal(body, &e) // a proxy's page has no code
	}
	code := e.Code[strings.LastIndex(e.Code, "#")+1:]
	return nil, &ResponseError{Status: response.StatusCode, Header: response.Header, Body: body, Code: code, Message: e.Message}
}

// Status returns the HTTP status of a failed attempt, or 0 if it got no response.
func Status(err error) int {
	if response, ok := errors.AsType[*ResponseError](err); ok {
		return response.Status
	}
	if response, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		return response.HTTPStatusCode()
	}
	return 0
}

// Code returns the service's error code for a failed attempt, or "".
func Code(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok && api.ErrorCode() != noCode {
		return api.ErrorCode()
	}
	return ""
}
