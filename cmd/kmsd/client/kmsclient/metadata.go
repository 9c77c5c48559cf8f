package kmsclient

import (
	"errors"

	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go"
)

// AskedMetadataService reports whether a call has failed at EC2's metadata service, where the SDK looks for
// credentials last.
func AskedMetadataService(err error) bool {
	call, ok := errors.AsType[*smithy.OperationError](err)
	return ok && call.Service() == imds.ServiceID
}
