package manual

// The pages whose commands test/adoption runs.
const (
	Tutorial         = "docs/tutorial.md"
	MigrateFromVault = "docs/use/migrate-from-vault.md"
	Signing          = "docs/use/signing.md"
	Tables           = "docs/use/tables.md"
)

// MigrateFromAWS is the page whose commands test/migration runs.
const MigrateFromAWS = "docs/use/migrate-from-aws.md"
