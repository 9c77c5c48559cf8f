package apis

import (
	"strings"

	wire "github.com/kmsd/kmsd/wire/cloudtrail"
)

// CloudTrail describes AWS CloudTrail, of which kmsd serves LookupEvents.
var CloudTrail = &Service{
	Name:     wire.ServiceName,
	ID:       "CloudTrail",
	Title:    "AWS CloudTrail",
	Scope:    Regional,
	Protocol: JSON,
	// The model's prefix is a dotted name, of which some SDKs send only the last part.
	TargetPrefixes: []string{wire.TargetPrefix, "CloudTrail_20131101"},
	Operations:     wire.Operations(),

	OtherActions: strings.Fields(`AddTags CancelQuery CreateChannel CreateDashboard CreateEventDataStore CreateServiceLinkedChannel
		CreateTrail DeleteChannel DeleteDashboard DeleteEventDataStore DeleteResourcePolicy
		DeleteServiceLinkedChannel DeleteTrail DeregisterOrganizationDelegatedAdmin DescribeQuery DescribeTrails
		DisableFederation EnableFederation GenerateQuery GenerateQueryResultsSummary GetChannel GetDashboard
		GetEventConfiguration GetEventDataStore GetEventDataStoreData GetEventSelectors GetImport
		GetInsightSelectors GetQueryResults GetResourcePolicy GetServiceLinkedChannel GetTrail GetTrailStatus
		ListChannels ListDashboards ListEventDataStores ListImportFailures ListImports ListInsightsData
		ListPublicKeys ListQueries ListServiceLinkedChannels ListTags ListTrails PutEventConfiguration
		PutEventSelectors PutInsightSelectors PutResourcePolicy RegisterOrganizationDelegatedAdmin RemoveTags
		RestoreEventDataStore SearchSampleQueries StartDashboardRefresh StartEventDataStoreIngestion StartImport
		StartLogging StartQuery StopEventDataStoreIngestion StopImport StopLogging UpdateChannel UpdateDashboard
		UpdateEventDataStore UpdateServiceLinkedChannel UpdateTrail`),

	ReadOnlyAccess: []string{"LookupEvents"},
	SecurityAudit:  []string{"LookupEvents"},
	ViewOnlyAccess: []string{"LookupEvents"},
}
