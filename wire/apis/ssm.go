package apis

import (
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

// SSM describes AWS Systems Manager, of which kmsd serves Parameter Store.
var SSM = &Service{
	Name:           wire.ServiceName,
	ID:             "SSM",
	Title:          "AWS Systems Manager",
	Scope:          ServedRegions,
	Protocol:       JSON,
	TargetPrefixes: []string{wire.TargetPrefix},
	Operations:     wire.Operations(),
	FastPath:       []string{"GetParameter", "GetParameters", "PutParameter"},

	Errors: jsonErrors("InternalServerError",
		`InvalidFilterValue InvalidNextToken MalformedResourcePolicyDocumentException ResourceNotFoundException
		ResourcePolicyConflictException ResourcePolicyInvalidParameterException
		ResourcePolicyLimitExceededException ResourcePolicyNotFoundException ServiceSettingNotFound
		TooManyUpdates`,
		`HierarchyLevelLimitExceededException HierarchyTypeMismatchException IncompatiblePolicyException
		InvalidAllowedPatternException InvalidFilterKey InvalidFilterOption InvalidKeyId
		InvalidPolicyAttributeException InvalidPolicyTypeException InvalidResourceId InvalidResourceType
		ParameterAlreadyExists ParameterLimitExceeded ParameterMaxVersionLimitExceeded ParameterNotFound
		ParameterPatternMismatchException ParameterVersionLabelLimitExceeded ParameterVersionNotFound
		PoliciesLimitExceededException TooManyTagsError UnsupportedParameterType`),
	RenamedErrors: map[string]string{
		awstypes.CodeInternal:      "InternalServerError",
		awstypes.CodeLimitExceeded: "ParameterLimitExceeded",
	},

	OtherActions: strings.Fields(`AssociateOpsItemRelatedItem CancelCommand CancelMaintenanceWindowExecution CreateActivation
		CreateAssociation CreateAssociationBatch CreateCloudConnector CreateDocument CreateMaintenanceWindow
		CreateOpsItem CreateOpsMetadata CreatePatchBaseline CreateResourceDataSync DeleteActivation
		DeleteAssociation DeleteCloudConnector DeleteDocument DeleteInventory DeleteMaintenanceWindow
		DeleteOpsItem DeleteOpsMetadata DeletePatchBaseline DeleteResourceDataSync DeregisterManagedInstance
		DeregisterPatchBaselineForPatchGroup DeregisterTargetFromMaintenanceWindow
		DeregisterTaskFromMaintenanceWindow DescribeActivations DescribeAssociation
		DescribeAssociationExecutionTargets DescribeAssociationExecutions DescribeAutomationExecutions
		DescribeAutomationStepExecutions DescribeAvailablePatches DescribeDocument DescribeDocumentParameters
		DescribeDocumentPermission DescribeEffectiveInstanceAssociations DescribeEffectivePatchesForPatchBaseline
		DescribeInstanceAssociationsStatus DescribeInstanceInformation DescribeInstancePatchStates
		DescribeInstancePatchStatesForPatchGroup DescribeInstancePatches DescribeInstanceProperties
		DescribeInventoryDeletions DescribeMaintenanceWindowExecutionTaskInvocations
		DescribeMaintenanceWindowExecutionTasks DescribeMaintenanceWindowExecutions
		DescribeMaintenanceWindowSchedule DescribeMaintenanceWindowTargets DescribeMaintenanceWindowTasks
		DescribeMaintenanceWindows DescribeMaintenanceWindowsForTarget DescribeOpsItems DescribePatchBaselines
		DescribePatchGroupState DescribePatchGroups DescribePatchProperties DescribeSessions
		DisassociateOpsItemRelatedItem ExecuteAPI GetAccessToken GetAutomationExecution GetCalendar
		GetCalendarState GetCloudConnector GetCommandInvocation GetConnectionStatus GetDefaultPatchBaseline
		GetDeployablePatchSnapshotForInstance GetDocument GetExecutionPreview GetInventory GetInventorySchema
		GetMaintenanceWindow GetMaintenanceWindowExecution GetMaintenanceWindowExecutionTask
		GetMaintenanceWindowExecutionTaskInvocation GetMaintenanceWindowTask GetManifest GetOpsItem
		GetOpsMetadata GetOpsSummary GetPatchBaseline GetPatchBaselineForPatchGroup ListAssociationVersions
		ListAssociations ListCloudConnectors ListCommandInvocations ListCommands ListComplianceItems
		ListComplianceSummaries ListDocumentMetadataHistory ListDocumentVersions ListDocuments
		ListInstanceAssociations ListInventoryEntries ListNodes ListNodesSummary ListOpsItemEvents
		ListOpsItemRelatedItems ListOpsMetadata ListResourceComplianceSummaries ListResourceDataSync
		ModifyDocumentPermission PutCalendar PutComplianceItems PutConfigurePackageResult PutInventory
		RegisterDefaultPatchBaseline RegisterManagedInstance RegisterPatchBaselineForPatchGroup
		RegisterTargetWithMaintenanceWindow RegisterTaskWithMaintenanceWindow RequestManagedInstanceRoleToken
		ResumeSession SendAutomationSignal SendCommand StartAccessRequest StartAssociationsOnce
		StartAutomationExecution StartChangeRequestExecution StartExecutionPreview StartSession
		StopAutomationExecution TerminateSession UpdateAssociation UpdateAssociationStatus UpdateCloudConnector
		UpdateDocument UpdateDocumentDefaultVersion UpdateDocumentMetadata UpdateInstanceAssociationStatus
		UpdateInstanceInformation UpdateMaintenanceWindow UpdateMaintenanceWindowTarget
		UpdateMaintenanceWindowTask UpdateManagedInstancePublicKey UpdateManagedInstanceRole UpdateOpsItem
		UpdateOpsMetadata UpdatePatchBaseline UpdateResourceDataSync ValidateCloudConnector`),
	ConditionKeys: strings.Fields(`AccessRequestId AutoApprove DocumentCategories DocumentType DocumentVersion
		InventoryTypeName NodeAccountId NodeOrgId Overwrite Policies Recursive SessionDocumentAccessCheck
		SourceInstanceARN SyncType resourceTag/`),
	NamedKeys: []string{"resourceTag/"},

	ReadOnlyAccess: []string{"Describe*", "Get*", "List*"},
	SecurityAudit:  []string{"Describe*", "GetServiceSetting", "ListTagsForResource"},
	ManagedPolicies: []ManagedPolicy{{
		ID: "ANPAJA7V6HI4ISQFMDYAG", Name: "AmazonSSMFullAccess", Created: time.Date(2015, time.May, 29, 17, 39, 47, 0, time.UTC),
		Description: "Provides full access to Amazon SSM.",
		Text: `{
  "Version": "2012-10-17",
  "Statement": [{"Effect": "Allow", "Action": "ssm:*", "Resource": "*"}]
}`,
	}, {
		ID: "ANPAJODSKQGGJTHRYZ5FC", Name: "AmazonSSMReadOnlyAccess", Created: time.Date(2015, time.May, 29, 17, 44, 19, 0, time.UTC),
		Description: "Provides read only access to Amazon SSM.",
		Text: `{
  "Version": "2012-10-17",
  "Statement": [{"Effect": "Allow", "Action": ["ssm:Describe*", "ssm:Get*", "ssm:List*"], "Resource": "*"}]
}`,
	}},
}
