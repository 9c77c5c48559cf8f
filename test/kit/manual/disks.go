package manual

// The pages whose commands test/disks runs.
const (
	Disks     = "docs/use/disks.md"
	Databases = "docs/use/databases.md"
	MariaDB   = "docs/use/mariadb.md"
	Queues    = "docs/use/queues.md"
	TPM       = "docs/use/tpm.md"
)
