package admin

// The cluster and its members.
var (
	GetStatus       = declare[GetStatusRequest, GetStatusResponse]("GetStatus", "GET /v1/status", Reads, Local)
	ListMembers     = declare[ListMembersRequest, ListMembersResponse]("ListMembers", "GET /v1/members", Reads, Local)
	ProbeCluster    = declare[ProbeClusterRequest, ProbeClusterResponse]("ProbeCluster", "POST /v1/probe", Reads, Local)
	GetTraffic      = declare[GetTrafficRequest, GetTrafficResponse]("GetTraffic", "GET /v1/traffic", Reads, Signed)
	LeaveCluster    = declare[LeaveClusterRequest, LeaveClusterResponse]("LeaveCluster", "POST /v1/leave", Writes, Local)
	RemoveMember    = declare[RemoveMemberRequest, RemoveMemberResponse]("RemoveMember", "DELETE /v1/members/{memberId}", Writes, LocalOrSigned)
	CreateJoinToken = declare[CreateJoinTokenRequest, CreateJoinTokenResponse]("CreateJoinToken", "POST /v1/tokens", Writes, LocalOrSigned)
	ListJoinTokens  = declare[ListJoinTokensRequest, ListJoinTokensResponse]("ListJoinTokens", "GET /v1/tokens", Reads, Signed)
	RevokeJoinToken = declare[RevokeJoinTokenRequest, RevokeJoinTokenResponse]("RevokeJoinToken", "DELETE /v1/tokens/{tokenId}", Writes, Signed)
	GetConfig       = declare[GetConfigRequest, Settings]("GetConfig", "GET /v1/config", Reads, Signed)
	SetConfig       = declare[SetConfigRequest, Settings]("SetConfig", "PUT /v1/config", Writes, Signed)
	GetAuthority    = declare[GetAuthorityRequest, GetAuthorityResponse]("GetAuthority", "GET /v1/ca", Reads, Public)
	RotateAuthority = declare[RotateAuthorityRequest, RotateAuthorityResponse]("RotateAuthority", "POST /v1/ca/rotation", Writes, Local)
)

// The root key and the seals. A sealed node serves Unseal itself, outside the pipeline. A share counts once, however often it is sent.
var (
	RotateRootKey = declare[RotateRootKeyRequest, RotateRootKeyResponse]("RotateRootKey", "POST /v1/root-key", Writes, Local)
	ChangeSeal    = declare[ChangeSealRequest, ChangeSealResponse]("ChangeSeal", "POST /v1/seal", Writes, Local)
	Unseal        = declare[UnsealRequest, UnsealResponse]("Unseal", "POST /v1/unseal", Reads, Local)
)

// Outages and wrong clocks.
var (
	StartStaleReads   = declare[StartStaleReadsRequest, StaleReads]("StartStaleReads", "POST /v1/stale-reads", Writes, Local)
	StopStaleReads    = declare[StopStaleReadsRequest, StaleReads]("StopStaleReads", "DELETE /v1/stale-reads", Writes, Local)
	Unfence           = declare[UnfenceRequest, UnfenceResponse]("Unfence", "DELETE /v1/fence", Writes, Local)
	ResumeDue         = declare[ResumeDueRequest, ResumeDueResponse]("ResumeDue", "POST /v1/resume", Writes, Local)
	PreviewTimeRepair = declare[PreviewTimeRepairRequest, TimeRepair]("PreviewTimeRepair", "GET /v1/time/repair", Reads, Local)
	RepairTime        = declare[RepairTimeRequest, TimeRepair]("RepairTime", "POST /v1/time/repair", Writes, Local)
)

// Backups and restores.
var (
	GetBackup            = declare[GetBackupRequest, GetBackupResponse]("GetBackup", "GET /v1/backup", Reads, Local)
	ConfirmBackup        = declare[ConfirmBackupRequest, ConfirmBackupResponse]("ConfirmBackup", "POST /v1/backup/confirmation", Writes, Local)
	SetBackupRecipients  = declare[SetBackupRecipientsRequest, SetBackupRecipientsResponse]("SetBackupRecipients", "PUT /v1/backup/recipients", Writes, LocalOrSigned)
	SetRecoveryRecipient = declare[SetRecoveryRecipientRequest, SetRecoveryRecipientResponse]("SetRecoveryRecipient", "PUT /v1/backup/recovery", Writes, LocalOrSigned)
	StageBackup          = declare[StageBackupRequest, StageBackupResponse]("StageBackup", "POST /v1/restore/parts", Writes, Local)
	RestoreBackup        = declare[RestoreBackupRequest, RestoreBackupResponse]("RestoreBackup", "POST /v1/restore", Writes, Local)
	AgreeToRestoreKey    = declare[AgreeToRestoreKeyRequest, AgreeToRestoreKeyResponse]("AgreeToRestoreKey", "POST /v1/restore-agreements", Writes, Signed)
	RestoreKey           = declare[RestoreKeyRequest, RestoreKeyResponse]("RestoreKey", "POST /v1/keys", Writes, Signed)
	RestoreValue         = declare[RestoreValueRequest, RestoreValueResponse]("RestoreValue", "POST /v1/restore/values", Writes, Signed)
)

// Accounts.
var (
	CreateAccount       = declare[CreateAccountRequest, RootCredential]("CreateAccount", "POST /v1/accounts", WritesOnce, Signed)
	ListAccounts        = declare[ListAccountsRequest, ListAccountsResponse]("ListAccounts", "GET /v1/accounts", Reads, Signed)
	CloseAccount        = declare[CloseAccountRequest, CloseAccountResponse]("CloseAccount", "DELETE /v1/accounts/{accountId}", Writes, LocalOrSigned)
	PreviewAccountPurge = declare[PurgeAccountRequest, PreviewAccountPurgeResponse]("PreviewAccountPurge", "GET /v1/accounts/{accountId}/values", Reads, LocalOrSigned)
	PurgeAccount        = declare[PurgeAccountRequest, PurgeAccountResponse]("PurgeAccount", "DELETE /v1/accounts/{accountId}/values", Writes, LocalOrSigned)
	DeleteAccountKeys   = declare[DeleteAccountKeysRequest, DeleteAccountKeysResponse]("DeleteAccountKeys", "POST /v1/account-key-deletions", Writes, LocalOrSigned)
	ResetRootCredential = declare[ResetRootCredentialRequest, RootCredential]("ResetRootCredential", "POST /v1/accounts/{accountId}/root-credential", Writes, Local)
	RevokeSessions      = declare[RevokeSessionsRequest, RevokeSessionsResponse]("RevokeSessions", "POST /v1/session-revocations", WritesOnce, Signed)
	GetUsage            = declare[GetUsageRequest, GetUsageResponse]("GetUsage", "GET /v1/usage", Reads, Local)
	GetAccountUsage     = declare[GetUsageRequest, GetUsageResponse]("GetAccountUsage", "GET /v1/account/usage", Reads, Signed)
	GetIssuer           = declare[GetIssuerRequest, GetIssuerResponse]("GetIssuer", "GET "+IssuersPath+"{accountId}"+IssuerConfigurationPath, Reads, Public)
	GetIssuerKeys       = declare[GetIssuerRequest, GetIssuerKeysResponse]("GetIssuerKeys", "GET "+IssuersPath+"{accountId}"+IssuerKeysPath, Reads, Public)
)

// Signing in, and people.
var (
	CreateConsoleLink   = declare[CreateConsoleLinkRequest, CreateConsoleLinkResponse]("CreateConsoleLink", "POST /v1/console/links", SignsIn, Signed)
	ConsoleLogin        = declare[ConsoleLoginRequest, ConsoleLoginResponse]("ConsoleLogin", "POST /v1/console/login", SignsIn, WithToken)
	GetSignOn           = declare[GetSignOnRequest, GetSignOnResponse]("GetSignOn", "GET /v1/sso", Reads, Public)
	CheckSignOn         = declare[CheckSignOnRequest, CheckSignOnResponse]("CheckSignOn", "POST /v1/sso/check", Reads, Signed)
	SetSignOn           = declare[SetSignOnRequest, ChangeSignOnResponse]("SetSignOn", "PUT /v1/sso", Writes, Signed)
	DeleteSignOn        = declare[DeleteSignOnRequest, ChangeSignOnResponse]("DeleteSignOn", "DELETE /v1/sso", Writes, Signed)
	ListOwnTeams        = declare[ListOwnTeamsRequest, ListOwnTeamsResponse]("ListOwnTeams", "POST /v1/sso/teams", Reads, WithToken)
	BlockSubject        = declare[BlockSubjectRequest, BlockedSubject]("BlockSubject", "POST /v1/blocked-subjects", Writes, Signed)
	UnblockSubject      = declare[UnblockSubjectRequest, UnblockSubjectResponse]("UnblockSubject", "POST /v1/blocked-subjects/removal", WritesOnce, Signed)
	ListBlockedSubjects = declare[ListBlockedSubjectsRequest, ListBlockedSubjectsResponse]("ListBlockedSubjects", "GET /v1/blocked-subjects", Reads, Signed)
	FindPerson          = declare[FindPersonRequest, FindPersonResponse]("FindPerson", "POST /v1/people/search", Reads, Signed)
	GetDepartureReport  = declare[GetDepartureReportRequest, GetDepartureReportResponse]("GetDepartureReport", "POST /v1/people/report", Reads, Signed)
)

// Questions about access.
var (
	Explain              = declare[ExplainRequest, ExplainResponse]("Explain", "POST /v1/explain", Reads, Signed)
	ExplainAllowed       = declare[ExplainAllowedRequest, ExplainAllowedResponse]("ExplainAllowed", "POST /v1/explain/allowed", Reads, Signed)
	ExplainAccess        = declare[ExplainRequest, ExplainResponse]("ExplainAccess", "POST /v1/access/explain", Reads, Signed)
	ExplainAccessAllowed = declare[ExplainAllowedRequest, ExplainAllowedResponse]("ExplainAccessAllowed", "POST /v1/access/who", Reads, Signed)
	ExplainDenial        = declare[ExplainDenialRequest, ExplainDenialResponse]("ExplainDenial", "POST /v1/access/denial", Reads, Signed)
	CheckAccess          = declare[CheckAccessRequest, CheckAccessResponse]("CheckAccess", "POST /v1/access/check", Reads, Signed)
	CheckKeyPolicy       = declare[CheckKeyPolicyRequest, CheckKeyPolicyResponse]("CheckKeyPolicy", "POST /v1/access/policy-check", Reads, Signed)
	ReplayKeyPolicy      = declare[ReplayKeyPolicyRequest, ReplayKeyPolicyResponse]("ReplayKeyPolicy", "POST /v1/access/policy-replay", Reads, Signed)
	ListAccessFindings   = declare[ListAccessFindingsRequest, ListAccessFindingsResponse]("ListAccessFindings", "GET /v1/access-findings", Reads, Local)
)

// The generated policies of applications and teams.
var (
	GeneratePolicies  = declare[GeneratePoliciesRequest, GeneratePoliciesResponse]("GeneratePolicies", "POST /v1/rights/policies", Reads, Signed)
	RecognizePolicies = declare[RecognizePoliciesRequest, RecognizePoliciesResponse]("RecognizePolicies", "POST /v1/rights/recognition", Reads, Signed)
)

// The audit log.
var (
	SearchAudit     = declare[SearchAuditRequest, SearchAuditResponse]("SearchAudit", "POST /v1/audit/search", Reads, Signed)
	SearchEvents    = declare[SearchEventsRequest, SearchEventsResponse]("SearchEvents", "POST /v1/events/search", Reads, Signed)
	GetKeyActivity  = declare[GetKeyActivityRequest, GetKeyActivityResponse]("GetKeyActivity", "POST /v1/key-activity", Reads, Signed)
	ListKeyErasures = declare[ListKeyErasuresRequest, ListKeyErasuresResponse]("ListKeyErasures", "POST /v1/key-erasures", Reads, Signed)
)

// Keys and the values under them.
var (
	ListKeyInventory      = declare[ListKeyInventoryRequest, ListKeyInventoryResponse]("ListKeyInventory", "POST /v1/key-inventory", Reads, Signed)
	ListKeyDependents     = declare[ListKeyDependentsRequest, ListKeyDependentsResponse]("ListKeyDependents", "POST /v1/key-dependents", Reads, Signed)
	ListKeyNames          = declare[ListNamesRequest, ListNamesResponse]("ListKeyNames", "POST /v1/names/keys", Reads, Signed)
	ListSecretNames       = declare[ListNamesRequest, ListNamesResponse]("ListSecretNames", "POST /v1/names/secrets", Reads, Signed)
	ListParameterNames    = declare[ListNamesRequest, ListNamesResponse]("ListParameterNames", "POST /v1/names/parameters", Reads, Signed)
	GetKeyDeadlines       = declare[GetDeadlinesRequest, GetDeadlinesResponse]("GetKeyDeadlines", "GET /v1/deadlines/keys", Reads, Signed)
	GetSecretDeadlines    = declare[GetDeadlinesRequest, GetDeadlinesResponse]("GetSecretDeadlines", "GET /v1/deadlines/secrets", Reads, Signed)
	GetParameterDeadlines = declare[GetDeadlinesRequest, GetDeadlinesResponse]("GetParameterDeadlines", "GET /v1/deadlines/parameters", Reads, Signed)
	ListKeyShares         = declare[ListKeySharesRequest, ListKeySharesResponse]("ListKeyShares", "POST /v1/key-shares", Reads, Signed)
	CheckKeyShares        = declare[CheckKeySharesRequest, CheckKeySharesResponse]("CheckKeyShares", "POST /v1/key-shares/check", Reads, Signed)
	ChangeKeyShares       = declare[ChangeKeySharesRequest, ChangeKeySharesResponse]("ChangeKeyShares", "POST /v1/key-shares/change", WritesOnce, Signed)
	RetireKeyMaterial     = declare[KeyMaterialsRequest, KeyMaterialsResponse]("RetireKeyMaterial", "POST /v1/key-materials/retire", WritesOnce, Signed)
	ReinstateKeyMaterial  = declare[KeyMaterialsRequest, KeyMaterialsResponse]("ReinstateKeyMaterial", "POST /v1/key-materials/reinstate", WritesOnce, Signed)
	RotateManagedKeys     = declare[RotateManagedKeysRequest, RotateManagedKeysResponse]("RotateManagedKeys", "POST /v1/managed-key-rotations", WritesOnce, Signed)
	AgreeToResetKeyPolicy = declare[ResetKeyPolicyRequest, AgreeToResetKeyPolicyResponse]("AgreeToResetKeyPolicy", "POST /v1/key-policy-resets/agreements", WritesOnce, Signed)
	ResetKeyPolicy        = declare[ResetKeyPolicyRequest, ResetKeyPolicyResponse]("ResetKeyPolicy", "POST /v1/key-policy-resets", WritesOnce, Signed)
	MoveSecrets           = declare[MoveValuesRequest, MoveValuesResponse]("MoveSecrets", "POST /v1/value-moves/secrets", Writes, Signed)
	MoveParameters        = declare[MoveValuesRequest, MoveValuesResponse]("MoveParameters", "POST /v1/value-moves/parameters", Writes, Signed)
	MoveKMIPObjects       = declare[MoveValuesRequest, MoveValuesResponse]("MoveKMIPObjects", "POST /v1/value-moves/kmip-objects", Writes, Signed)
)

// Parameters.
var GetParameterProtection = declare[GetParameterProtectionRequest, GetParameterProtectionResponse]("GetParameterProtection", "POST /v1/parameter-protection", Reads, Signed)

// Key stores, through which AWS KMS uses keys.
var (
	CreateKeyStore = declare[CreateKeyStoreRequest, KeyStoreCredential]("CreateKeyStore", "POST /v1/key-stores", WritesOnce, Signed)
	ListKeyStores  = declare[ListKeyStoresRequest, ListKeyStoresResponse]("ListKeyStores", "GET /v1/key-stores", Reads, Signed)
	SetKeyStore    = declare[SetKeyStoreRequest, SetKeyStoreResponse]("SetKeyStore", "PUT /v1/key-stores", Writes, Signed)
	RotateKeyStore = declare[RotateKeyStoreRequest, KeyStoreCredential]("RotateKeyStore", "POST /v1/key-stores/{name}/credential", WritesOnce, Signed)
	DeleteKeyStore = declare[DeleteKeyStoreRequest, DeleteKeyStoreResponse]("DeleteKeyStore", "DELETE /v1/key-stores/{name}", Writes, Signed)
)

// KMIP.
var (
	CreateKMIPClient    = declare[CreateKMIPClientRequest, KMIPCredential]("CreateKMIPClient", "POST /v1/kmip/clients", WritesOnce, Signed)
	ListKMIPClients     = declare[ListKMIPClientsRequest, ListKMIPClientsResponse]("ListKMIPClients", "GET /v1/kmip/clients", Reads, Signed)
	RenewKMIPClient     = declare[RenewKMIPClientRequest, KMIPCredential]("RenewKMIPClient", "POST /v1/kmip/clients/renewal", WritesOnce, Signed)
	RevokeKMIPClient    = declare[RevokeKMIPClientRequest, RevokeKMIPClientResponse]("RevokeKMIPClient", "POST /v1/kmip/clients/revocation", WritesOnce, Signed)
	CreateKMIPObject    = declare[CreateKMIPObjectRequest, CreateKMIPObjectResponse]("CreateKMIPObject", "POST /v1/kmip/objects", WritesOnce, Signed)
	ListKMIPObjects     = declare[ListKMIPObjectsRequest, ListKMIPObjectsResponse]("ListKMIPObjects", "GET /v1/kmip/objects", Reads, Signed)
	GetKMIPAuthority    = declare[GetKMIPAuthorityRequest, GetKMIPAuthorityResponse]("GetKMIPAuthority", "GET /v1/kmip/ca", Reads, Public)
	RotateKMIPAuthority = declare[RotateKMIPAuthorityRequest, RotateAuthorityResponse]("RotateKMIPAuthority", "POST /v1/kmip/ca/rotation", Writes, Local)
)
