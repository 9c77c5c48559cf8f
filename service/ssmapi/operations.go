package ssmapi

import (
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

const actionPrefix = wire.ServiceName + ":"

// The resources of the operations. Other accounts can only read.
var (
	existingParameter = service.ResourceTraits{Type: parameters}
	optionalParameter = service.ResourceTraits{Type: parameters, Optional: true}
	readable          = service.ResourceTraits{Type: parameters, Optional: true, CrossAccount: true}
	tagged            = service.ResourceTraits{Type: taggedParameters}
	shared            = service.ResourceTraits{Type: sharedParameters, Unlocks: true}
	setting           = service.ResourceTraits{Type: serviceSettings}
)

// Operations returns the descriptors of Parameter Store's operations.
func Operations() []*service.Operation {
	return slices.Concat(readOperations(), writeOperations(), tagOperations(), sharingOperations(), settingOperations(), []*service.Operation{moveOperation()})
}

func traits(name string) service.Traits {
	return service.Traits{
		Service: wire.ServiceName, Name: name, Identity: actionPrefix + name, Since: fsm.VersionSecretStorage,
		Quota: service.Quota(wire.ServiceName + "." + name),
	}
}

// stale returns the traits of a read that a node may serve while it is cut off.
func stale(name string) service.Traits {
	t := traits(name)
	t.Stale = true
	return t
}

// once returns the traits of an operation whose retries must not be applied again.
func once(name string) service.Traits {
	t := traits(name)
	t.Once = true
	return t
}

// confidential returns the traits of an operation that takes a value.
func confidential(name string) service.Traits {
	t := traits(name)
	t.Confidential = true
	return t
}

// repeatEmpty answers the retry of a write whose response has no members.
func repeatEmpty[Out any](*service.Request, *fsm.IdempotencyRecord) (*Out, error) {
	return new(Out), nil
}

func readOperations() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.GetParameterRequest, wire.GetParameterResult]{
			Traits: stale("GetParameter"), ResourceTraits: readable,
			On:    service.ByName(func(in *wire.GetParameterRequest) string { return in.Name }),
			Check: checkGet, Params: getParams, Read: getParameter,
		}.Operation(),
		service.Op[wire.GetParametersRequest, wire.GetParametersResult]{
			Traits: stale("GetParameters"), ResourceTraits: readable,
			On:     service.ByName(func(in *wire.GetParametersRequest) string { return in.Names[0] }),
			Params: batchParams, Read: getParameters,
		}.Operation(),
		service.Op[wire.GetParameterHistoryRequest, wire.GetParameterHistoryResult]{
			Traits: stale("GetParameterHistory"), ResourceTraits: readable,
			On:     service.ByName(func(in *wire.GetParameterHistoryRequest) string { return in.Name }),
			Check:  func(in *wire.GetParameterHistoryRequest) error { return splitName(in.Name).checkWhole() },
			Params: historyParams, Read: getParameterHistory,
		}.Operation(),
		service.Op[wire.GetParametersByPathRequest, wire.GetParametersByPathResult]{
			Traits: stale("GetParametersByPath"), Type: hierarchies,
			On:         service.ByName(func(in *wire.GetParametersByPathRequest) string { return in.Path }),
			Check:      checkByPath,
			Conditions: pathConditions, Params: pathParams, Read: getParametersByPath,
		}.Operation(),
		service.Op[wire.DescribeParametersRequest, wire.DescribeParametersResult]{
			Traits: stale("DescribeParameters"), Params: describeParams, Read: describeParameters,
		}.Operation(),
	}
}

func writeOperations() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.PutParameterRequest, wire.PutParameterResult]{
			Traits: confidential("PutParameter"), ResourceTraits: optionalParameter,
			On:    service.ByName(func(in *wire.PutParameterRequest) string { return in.Name }),
			Check: checkPut, Also: putAlso, Conditions: putConditions, Params: putParams, Write: putParameter, Repeat: repeatPut,
		}.Operation(),
		service.Op[wire.DeleteParameterRequest, wire.DeleteParameterResult]{
			Traits: once("DeleteParameter"), ResourceTraits: existingParameter,
			On:     service.ByName(func(in *wire.DeleteParameterRequest) string { return in.Name }),
			Check:  func(in *wire.DeleteParameterRequest) error { return splitName(in.Name).checkPlain() },
			Params: func(in *wire.DeleteParameterRequest, p *audit.Params) { p.String("name", in.Name) },
			Write:  deleteParameter, Repeat: repeatEmpty[wire.DeleteParameterResult],
		}.Operation(),
		service.Op[wire.DeleteParametersRequest, wire.DeleteParametersResult]{
			Traits: once("DeleteParameters"), ResourceTraits: optionalParameter,
			On:     service.ByName(func(in *wire.DeleteParametersRequest) string { return in.Names[0] }),
			Params: func(in *wire.DeleteParametersRequest, p *audit.Params) { p.Strings("names", in.Names) },
			Write:  deleteParameters, Repeat: repeatDeletions,
		}.Operation(),
		service.Op[wire.LabelParameterVersionRequest, wire.LabelParameterVersionResult]{
			Traits: traits("LabelParameterVersion"), ResourceTraits: optionalParameter,
			On:    service.ByName(func(in *wire.LabelParameterVersionRequest) string { return in.Name }),
			Check: func(in *wire.LabelParameterVersionRequest) error { return splitName(in.Name).checkPlain() },
			Params: func(in *wire.LabelParameterVersionRequest, p *audit.Params) {
				labelParams(in.Name, in.ParameterVersion, in.Labels, p)
			},
			Write: labelVersion, Repeat: repeatLabel,
		}.Operation(),
		service.Op[wire.UnlabelParameterVersionRequest, wire.UnlabelParameterVersionResult]{
			Traits: once("UnlabelParameterVersion"), ResourceTraits: optionalParameter,
			On:    service.ByName(func(in *wire.UnlabelParameterVersionRequest) string { return in.Name }),
			Check: func(in *wire.UnlabelParameterVersionRequest) error { return splitName(in.Name).checkPlain() },
			Params: func(in *wire.UnlabelParameterVersionRequest, p *audit.Params) {
				labelParams(in.Name, in.ParameterVersion, in.Labels, p)
			},
			Write: unlabelVersion, Repeat: repeatUnlabel,
		}.Operation(),
	}
}

func tagOperations() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.AddTagsToResourceRequest, wire.AddTagsToResourceResult]{
			Traits: traits("AddTagsToResource"), ResourceTraits: tagged,
			On:         service.ByName(func(in *wire.AddTagsToResourceRequest) string { return in.ResourceId }),
			Conditions: func(in *wire.AddTagsToResourceRequest, key string) []string { return tagConditions(in.Tags, key) },
			Check:      checkAddTags, Params: addTagsParams, Write: addTags, Repeat: repeatEmpty[wire.AddTagsToResourceResult],
		}.Operation(),
		service.Op[wire.RemoveTagsFromResourceRequest, wire.RemoveTagsFromResourceResult]{
			Traits: traits("RemoveTagsFromResource"), ResourceTraits: tagged,
			On:         service.ByName(func(in *wire.RemoveTagsFromResourceRequest) string { return in.ResourceId }),
			Check:      func(in *wire.RemoveTagsFromResourceRequest) error { return checkTagged(in.ResourceType, in.ResourceId) },
			Conditions: untagConditions, Params: removeTagsParams,
			Write: removeTags, Repeat: repeatEmpty[wire.RemoveTagsFromResourceResult],
		}.Operation(),
		service.Op[wire.ListTagsForResourceRequest, wire.ListTagsForResourceResult]{
			Traits: traits("ListTagsForResource"), ResourceTraits: tagged,
			On:    service.ByName(func(in *wire.ListTagsForResourceRequest) string { return in.ResourceId }),
			Check: func(in *wire.ListTagsForResourceRequest) error { return checkTagged(in.ResourceType, in.ResourceId) },
			Params: func(in *wire.ListTagsForResourceRequest, p *audit.Params) {
				taggedParams(in.ResourceType, in.ResourceId, p)
			},
			Read: listTags,
		}.Operation(),
	}
}

func sharingOperations() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.PutResourcePolicyRequest, wire.PutResourcePolicyResponse]{
			Traits: once("PutResourcePolicy"), ResourceTraits: shared,
			On:    service.ByName(func(in *wire.PutResourcePolicyRequest) string { return in.ResourceArn }),
			Check: checkPutPolicy, Params: putPolicyParams, Write: putResourcePolicy, Repeat: repeatPutPolicy,
		}.Operation(),
		service.Op[wire.DeleteResourcePolicyRequest, wire.DeleteResourcePolicyResponse]{
			Traits: once("DeleteResourcePolicy"), ResourceTraits: shared,
			On:     service.ByName(func(in *wire.DeleteResourcePolicyRequest) string { return in.ResourceArn }),
			Check:  func(in *wire.DeleteResourcePolicyRequest) error { return checkResourceARN(in.ResourceArn) },
			Params: deletePolicyParams, Write: deleteResourcePolicy, Repeat: repeatEmpty[wire.DeleteResourcePolicyResponse],
		}.Operation(),
		service.Op[wire.GetResourcePoliciesRequest, wire.GetResourcePoliciesResponse]{
			Traits: traits("GetResourcePolicies"), ResourceTraits: shared,
			On:     service.ByName(func(in *wire.GetResourcePoliciesRequest) string { return in.ResourceArn }),
			Check:  func(in *wire.GetResourcePoliciesRequest) error { return checkResourceARN(in.ResourceArn) },
			Params: getPoliciesParams, Read: getResourcePolicies,
		}.Operation(),
	}
}

func settingOperations() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.GetServiceSettingRequest, wire.GetServiceSettingResult]{
			Traits: traits("GetServiceSetting"), ResourceTraits: setting,
			On:     service.ByName(func(in *wire.GetServiceSettingRequest) string { return in.SettingId }),
			Params: func(in *wire.GetServiceSettingRequest, p *audit.Params) { p.String("settingId", in.SettingId) },
			Read:   getSetting,
		}.Operation(),
		service.Op[wire.UpdateServiceSettingRequest, wire.UpdateServiceSettingResult]{
			Traits: traits("UpdateServiceSetting"), ResourceTraits: setting,
			On:     service.ByName(func(in *wire.UpdateServiceSettingRequest) string { return in.SettingId }),
			Params: updateSettingParams, Write: updateSetting, Repeat: repeatEmpty[wire.UpdateServiceSettingResult],
		}.Operation(),
		service.Op[wire.ResetServiceSettingRequest, wire.ResetServiceSettingResult]{
			Traits: traits("ResetServiceSetting"), ResourceTraits: setting,
			On:     service.ByName(func(in *wire.ResetServiceSettingRequest) string { return in.SettingId }),
			Params: func(in *wire.ResetServiceSettingRequest, p *audit.Params) { p.String("settingId", in.SettingId) },
			Write:  resetSetting,
		}.Operation(),
	}
}
