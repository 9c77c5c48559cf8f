package fsm

// The tables, by their numbers in snapshots and preconditions. New tables get the next
// number, and no number is ever reused. 0 is no table.
const (
	tableMeta             uint8 = 1
	tableConfig           uint8 = 2
	tableNodes            uint8 = 3
	tableKeyring          uint8 = 4
	tableAccounts         uint8 = 5
	tableAccessKeys       uint8 = 6
	tablePolicies         uint8 = 7
	tableKeys             uint8 = 8
	tableMaterials        uint8 = 9
	tableTags             uint8 = 10
	tableAliases          uint8 = 11
	tableOnce             uint8 = 12
	tableAudit            uint8 = 13
	tableRemoved          uint8 = 14
	tableJoinTokens       uint8 = 15
	tableAuthority        uint8 = 16
	tableGossipKeys       uint8 = 17
	tableUsage            uint8 = 18
	tableErasures         uint8 = 19
	tableIdentities       uint8 = 20
	tableManagedPolicies  uint8 = 21
	tableCredentialUses   uint8 = 22
	tableGrants           uint8 = 23
	tableStaged           uint8 = 24
	tableOpenIDProviders  uint8 = 25
	tableInstanceProfiles uint8 = 26
	tableKeyStores        uint8 = 27
	tableCustomStores     uint8 = 28
	tableSAMLProviders    uint8 = 29
	tableNotices          uint8 = 30

	tableParameters        uint8 = 31
	tableParameterVersions uint8 = 32
	tableParameterSettings uint8 = 33

	tableSecrets        uint8 = 34
	tableSecretVersions uint8 = 35
	tableSecretAccess   uint8 = 36

	tableConsoleLinks uint8 = 37

	tableKMIPClients   uint8 = 38
	tableKMIPAuthority uint8 = 39

	tableKMIPObjects   uint8 = 40
	tableKMIPDestroyed uint8 = 41

	tableMarks uint8 = 42

	tableSubjectBlocks uint8 = 43
	tableSignOn        uint8 = 44

	tableRetirements uint8 = 45

	tableCount = 46
)

// A collection describes one table. Persist, Restore, Digest, the ordered indexes and the
// tests all use this list.
type collection struct {
	name string
	recordType
	// indexEntries returns a record's entries in the ordered indexes. It is nil for a table that is
	// never listed.
	indexEntries func(record) []indexEntry
	// clusterOwned is set for a table that belongs to the cluster and not to its accounts.
	// RestoreState leaves such a table unchanged.
	clusterOwned bool
	// backup is the kind of backup that a change to the table calls for.
	backup backupKind
}

type backupKind int

const (
	// extraBackup is for what clients and operators change.
	extraBackup backupKind = iota
	// regularBackup is for what reads, sign-ins and the cluster's own bookkeeping change.
	regularBackup
)

// collections is indexed by table number. It is set in init, because its functions refer to
// it. The rows have no field names, so that a new one does not compile until it sets every field.
var collections [tableCount]collection

func init() {
	collections = [tableCount]collection{
		tableMeta:             {"meta", of[Cluster](), nil, true, regularBackup},
		tableConfig:           {"config", of[Config](), nil, false, extraBackup},
		tableNodes:            {"nodes", of[NodeRecord](), nodeIndexEntries, true, regularBackup},
		tableKeyring:          {"keyring", of[KeyringTerm](), keyringIndexEntries, true, extraBackup},
		tableAccounts:         {"accounts", of[Account](), accountIndexEntries, false, extraBackup},
		tableAccessKeys:       {"accessKeys", of[AccessKey](), accessKeyIndexEntries, false, extraBackup},
		tablePolicies:         {"policies", of[policy](), nil, false, extraBackup},
		tableKeys:             {"keys", of[Key](), keyIndexEntries, false, extraBackup},
		tableMaterials:        {"materials", of[Material](), materialIndexEntries, false, extraBackup},
		tableTags:             {"tags", of[tagSet](), nil, false, extraBackup},
		tableAliases:          {"aliases", of[Alias](), aliasIndexEntries, false, extraBackup},
		tableOnce:             {"once", of[IdempotencyRecord](), onceIndexEntries, false, regularBackup},
		tableAudit:            {"pendingAudit", of[pendingAudit](), auditIndexEntries, true, regularBackup},
		tableRemoved:          {"removed", of[RemovedNode](), nil, true, extraBackup},
		tableJoinTokens:       {"joinTokens", of[JoinToken](), tokenIndexEntries, true, regularBackup},
		tableAuthority:        {"ca", of[Authority](), nil, true, extraBackup},
		tableGossipKeys:       {"gossipKeys", of[GossipKeys](), nil, true, regularBackup},
		tableUsage:            {"usage", of[Usage](), nil, false, regularBackup},
		tableErasures:         {"erasures", of[Erasure](), nil, true, regularBackup},
		tableIdentities:       {"identities", of[Identity](), identityIndexEntries, false, extraBackup},
		tableManagedPolicies:  {"managedPolicies", of[ManagedPolicy](), managedIndexEntries, false, extraBackup},
		tableCredentialUses:   {"credentialUses", of[CredentialUse](), nil, false, regularBackup},
		tableGrants:           {"grants", of[Grant](), grantIndexEntries, false, extraBackup},
		tableStaged:           {"staged", of[stagedPart](), nil, true, regularBackup},
		tableOpenIDProviders:  {"openIDProviders", of[OpenIDProvider](), openIDIndexEntries, false, extraBackup},
		tableInstanceProfiles: {"instanceProfiles", of[InstanceProfile](), instanceProfileIndexEntries, false, extraBackup},
		tableKeyStores:        {"keyStores", of[XKSProxyStore](), keyStoreIndexEntries, false, extraBackup},
		tableCustomStores:     {"customStores", of[CustomKeyStore](), customStoreIndexEntries, false, extraBackup},
		tableSAMLProviders:    {"samlProviders", of[SAMLProvider](), samlIndexEntries, false, extraBackup},
		tableNotices:          {"restoreNotices", of[RestoreNotice](), noticeIndexEntries, true, regularBackup},

		tableParameters:        {"parameters", of[Parameter](), parameterIndexEntries, false, extraBackup},
		tableParameterVersions: {"parameterVersions", of[ParameterVersion](), nil, false, extraBackup},
		tableParameterSettings: {"parameterSettings", of[ParameterSetting](), nil, false, extraBackup},
		tableSecrets:           {"secrets", of[Secret](), secretIndexEntries, false, extraBackup},
		tableSecretVersions:    {"secretVersions", of[SecretVersion](), secretVersionIndexEntries, false, extraBackup},
		tableSecretAccess:      {"secretAccess", of[SecretAccess](), secretAccessIndexEntries, false, regularBackup},
		tableConsoleLinks:      {"consoleLinks", of[ConsoleLink](), linkIndexEntries, true, regularBackup},

		tableKMIPClients:   {"kmipClients", of[KMIPClient](), kmipClientIndexEntries, false, extraBackup},
		tableKMIPAuthority: {"kmipAuthority", of[KMIPAuthority](), nil, false, extraBackup},
		tableKMIPObjects:   {"kmipObjects", of[KMIPObject](), kmipObjectIndexEntries, false, extraBackup},
		tableKMIPDestroyed: {"kmipDestroyed", of[destroyedKMIPObject](), destroyedKMIPIndexEntries, false, extraBackup},

		tableMarks: {"marks", of[Mark](), markIndexEntries, true, regularBackup},

		tableSubjectBlocks: {"subjectBlocks", of[SubjectBlock](), blockIndexEntries, false, extraBackup},
		tableSignOn:        {"signOn", of[SignOn](), nil, false, extraBackup},

		tableRetirements: {"retirements", of[Retirement](), retirementIndexEntries, false, extraBackup},
	}
}

// A recordType makes records of one type.
type recordType struct {
	// blank returns an empty record to decode into.
	blank func() record
	// clone returns a shallow copy of a record, which may be a field of a larger value.
	clone func(record) record
}

func of[R any, P interface {
	*R
	record
}]() recordType {
	return recordType{
		blank: func() record { return P(new(R)) },
		clone: func(rec record) record {
			c := *rec.(P)
			return P(&c)
		},
	}
}

func collectionOf(table uint8) (collection, bool) {
	if table == 0 || int(table) >= tableCount {
		return collection{}, false
	}
	return collections[table], true
}
