package kmipapi

import (
	"context"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// serviceName is the prefix of the actions, and the service in ARNs and in kms:ViaService.
const serviceName = "kmip"

// An operation is what a batch needs to know about one of KMIP's operations.
type operation struct {
	name string
	// fields are the tags of the request payload, in order.
	fields []int
	// yields is the tag of the response's field that becomes the ID Placeholder, or 0.
	yields int
	// followUp is the write that records the effect of a read on the few objects that need it. The read's
	// result is withheld if that fails, unless followUpMayFail is set.
	followUp        string
	followUpMayFail bool
}

func (op *operation) takesID() bool { return op.fields[0] == kmip.TagUniqueIdentifier }

func withID(tags ...int) []int { return append([]int{kmip.TagUniqueIdentifier}, tags...) }

var cipherFields = withID(kmip.TagCryptographicParameters, kmip.TagData, kmip.TagIVCounterNonce, kmip.TagCorrelationValue,
	kmip.TagInitIndicator, kmip.TagFinalIndicator, kmip.TagAuthenticatedEncryptionAdditionalData, kmip.TagAuthenticatedEncryptionTag)

var operations = map[kmip.Operation]*operation{
	kmip.OperationDiscoverVersions: {name: "DiscoverVersions", fields: []int{kmip.TagProtocolVersion}},
	kmip.OperationQuery:            {name: "Query", fields: []int{kmip.TagQueryFunction}},
	kmip.OperationCreate: {name: "Create", yields: kmip.TagUniqueIdentifier,
		fields: []int{kmip.TagObjectType, kmip.TagTemplateAttribute}},
	kmip.OperationCreateKeyPair: {name: "CreateKeyPair", yields: kmip.TagPrivateKeyUniqueIdentifier,
		fields: []int{kmip.TagCommonTemplateAttribute, kmip.TagPrivateKeyTemplateAttribute, kmip.TagPublicKeyTemplateAttribute}},
	kmip.OperationRegister: {name: "Register", yields: kmip.TagUniqueIdentifier,
		fields: []int{kmip.TagObjectType, kmip.TagTemplateAttribute, kmip.TagSymmetricKey, kmip.TagSecretData, kmip.TagPrivateKey,
			kmip.TagPublicKey, kmip.TagOpaqueObject, kmip.TagCertificate, kmip.TagTemplate, kmip.TagSplitKey, kmip.TagPGPKey}},
	kmip.OperationLocate: {name: "Locate", yields: kmip.TagUniqueIdentifier,
		fields: []int{kmip.TagMaximumItems, kmip.TagOffsetItems, kmip.TagStorageStatusMask, kmip.TagObjectGroupMember, kmip.TagAttribute}},
	kmip.OperationGet: {name: "Get", followUp: "ClearFresh", followUpMayFail: true,
		fields: withID(kmip.TagKeyFormatType, kmip.TagKeyWrapType, kmip.TagKeyCompressionType, kmip.TagKeyWrappingSpecification)},
	kmip.OperationGetAttributes:    {name: "GetAttributes", fields: withID(kmip.TagAttributeName)},
	kmip.OperationGetAttributeList: {name: "GetAttributeList", fields: withID()},
	kmip.OperationAddAttribute:     {name: "AddAttribute", fields: withID(kmip.TagAttribute)},
	kmip.OperationModifyAttribute:  {name: "ModifyAttribute", fields: withID(kmip.TagAttribute)},
	kmip.OperationDeleteAttribute:  {name: "DeleteAttribute", fields: withID(kmip.TagAttributeName, kmip.TagAttributeIndex)},
	kmip.OperationActivate:         {name: "Activate", fields: withID()},
	kmip.OperationRevoke:           {name: "Revoke", fields: withID(kmip.TagRevocationReason, kmip.TagCompromiseOccurrenceDate)},
	kmip.OperationDestroy:          {name: "Destroy", fields: withID()},
	kmip.OperationEncrypt:          {name: "Encrypt", followUp: "ConsumeUsageLimit", fields: cipherFields[:len(cipherFields)-1]},
	kmip.OperationDecrypt:          {name: "Decrypt", fields: cipherFields},
}

// fieldsOf returns the fields of an operation's payload. ConsumeUsageLimit borrows that of Get Usage Allocation.
func fieldsOf(code kmip.Operation) []int {
	if code == kmip.OperationGetUsageAllocation {
		return withID(kmip.TagUsageLimitsCount)
	}
	return operations[code].fields
}

// The request quotas.
const (
	quotaRead   service.Quota = "kmip.Get"
	quotaLocate service.Quota = "kmip.Locate"
	quotaCreate service.Quota = "kmip.Create"
	quotaChange service.Quota = "kmip.ModifyAttribute"
)

// Operations returns the operations of KMIP, and those of the admin API on objects. generate makes key pairs;
// nil means crypto.GenerateKey.
func Operations(generate func(awstypes.KeySpec) (secret, public []byte, err error)) []*service.Operation {
	return append(adminOperations(),
		open("DiscoverVersions", discoverVersions),
		open("Query", query),
		creates("Create", create, repeatCreate),
		creates("CreateKeyPair", keyPairs{generate}.create, repeatCreateKeyPair),
		creates("Register", register, repeatID),
		service.Op[request[payloads.LocateRequestPayload], response]{
			Traits: readTraits("Locate", quotaLocate),
			On:     onGroup[payloads.LocateRequestPayload], Params: recordParams[payloads.LocateRequestPayload], Read: locate,
		}.Operation(),
		reads("Get", get),
		reads("GetAttributes", getAttributes),
		reads("GetAttributeList", getAttributeList),
		reads("Encrypt", encrypt),
		reads("Decrypt", decrypt),
		changes("AddAttribute", "AddAttribute", addAttribute, repeatAddAttribute),
		changes("ModifyAttribute", "ModifyAttribute", modifyAttribute, repeatModifyAttribute),
		changes("DeleteAttribute", "DeleteAttribute", deleteAttribute, repeatDeleteAttribute),
		changes("Activate", "Activate", activate, repeatID),
		changes("Revoke", "Revoke", revoke, repeatID),
		changes("Destroy", "Destroy", destroy, repeatID),
		changes("ClearFresh", "Get", clearFresh, repeatID),
		changes("ConsumeUsageLimit", "Encrypt", consumeUsageLimit, repeatID),
	)
}

type (
	readFunc[P any]  = func(context.Context, *service.Request, *request[P]) (*response, error)
	writeFunc[P any] = func(context.Context, *service.Request, *request[P]) (fsm.Args, *response, error)
	repeatFunc       = func(*service.Request, *fsm.IdempotencyRecord) (*response, error)
)

func traits(name, action string, quota service.Quota) service.Traits {
	return service.Traits{Service: serviceName, Name: name, Identity: serviceName + ":" + action, Quota: quota, Since: fsm.VersionKMIP}
}

func readTraits(name string, quota service.Quota) service.Traits {
	t := traits(name, name, quota)
	t.Stale = true
	return t
}

// open describes an operation that every client may call.
func open[P any](name string, read readFunc[P]) *service.Operation {
	t := service.Traits{Service: serviceName, Name: name, Open: true, Stale: true, Quota: quotaRead, Since: fsm.VersionKMIP}
	return service.Op[request[P], response]{Traits: t, Params: recordParams[P], Read: read}.Operation()
}

// reads describes a read of one object.
func reads[P any](name string, read readFunc[P]) *service.Operation {
	return service.Op[request[P], response]{
		Traits: readTraits(name, quotaRead), ResourceTraits: objectTraits, On: onObject[P], Params: recordParams[P], Read: read,
	}.Operation()
}

// changes describes a write to one object.
func changes[P any](name, action string, write writeFunc[P], repeat repeatFunc) *service.Operation {
	return service.Op[request[P], response]{
		Traits: traits(name, action, quotaChange), ResourceTraits: objectTraits, On: onObject[P], Params: recordParams[P],
		Write: write, Repeat: repeat,
	}.Operation()
}

// creates describes an operation that creates objects.
func creates[P any](name string, write writeFunc[P], repeat repeatFunc) *service.Operation {
	t := traits(name, name, quotaCreate)
	t.Makes = true
	return service.Op[request[P], response]{
		Traits: t, ResourceTraits: objectTraits, On: onNewObject[P], Params: recordParams[P], Write: write, Repeat: repeat,
	}.Operation()
}

// repeatID answers a write that a node has resent, if its response has only the object's ID.
func repeatID(_ *service.Request, once *fsm.IdempotencyRecord) (*response, error) {
	return respondWithID(once.IDs[0]), nil
}
