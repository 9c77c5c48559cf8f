package kmipapi

import (
	"context"
	"maps"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/service"
)

// discoverVersions lists the versions that both sides have, newest first (§4.26).
func discoverVersions(_ context.Context, _ *service.Request, in *request[payloads.DiscoverVersionsRequestPayload]) (*response, error) {
	out, offered := new(payloads.DiscoverVersionsResponsePayload), in.payload.ProtocolVersion
	for age := range newest + 1 {
		if v := (newest - age).protocol(); len(offered) == 0 || slices.Contains(offered, v) {
			out.ProtocolVersion = append(out.ProtocolVersion, v)
		}
	}
	return respond(in.version, out), nil
}

// query returns nothing for the functions that ask about absent features (§4.25).
func query(_ context.Context, _ *service.Request, in *request[payloads.QueryRequestPayload]) (*response, error) {
	out := new(payloads.QueryResponsePayload)
	asks := func(f kmip.QueryFunction) bool { return slices.Contains(in.payload.QueryFunction, f) }
	if asks(kmip.QueryFunctionOperations) {
		out.Operations = operationsOf(in.version)
	}
	if asks(kmip.QueryFunctionObjects) {
		out.ObjectType = objectTypes
	}
	if asks(kmip.QueryFunctionServerInformation) {
		out.VendorIdentification, out.ServerInformation = "kmsd", &ttlv.Value{Value: ttlv.Struct{}}
	}
	if asks(kmip.QueryFunctionRNGs) {
		out.RNGParameters = []kmip.RNGParameters{{RNGAlgorithm: kmip.RNGAlgorithmUnspecified}}
	}
	if asks(kmip.QueryFunctionCapabilities) {
		out.CapabilityInformation = []kmip.CapabilityInformation{{
			StreamingCapability: new(false), AsynchronousCapability: new(false), AttestationCapability: new(false),
			BatchUndoCapability: new(false), BatchContinueCapability: new(true), DestroyAction: kmip.DestroyActionKeyMaterialDeleted,
		}}
	}
	return respond(in.version, out), nil
}

// operationsOf omits the operations of later versions, whose numbers a strict client would reject.
func operationsOf(v version) []kmip.Operation {
	since := map[kmip.Operation]version{kmip.OperationDiscoverVersions: 1, kmip.OperationEncrypt: 2, kmip.OperationDecrypt: 2}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(operations)), func(op kmip.Operation) bool { return since[op] > v })
}
