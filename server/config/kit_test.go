package config

const (
	goodPassphrase = "correct horse battery stäple"
	commentLine    = "# passphrase of kms1, keep in the safe"
)
