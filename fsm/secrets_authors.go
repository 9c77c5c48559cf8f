package fsm

// VersionSecretAuthors is the first cluster version in which the versions of secrets have authors.
const VersionSecretAuthors uint32 = 14

// MaxAuthor limits SecretVersion.Author, in bytes.
const MaxAuthor = 512

// hasAuthor reports whether the version, which may be nil, has an author.
func (v *SecretVersion) hasAuthor() bool { return v != nil && v.Author != "" }

// withoutAuthor returns the version, which may be nil, as a cluster below VersionSecretAuthors stores it.
func (v *SecretVersion) withoutAuthor() *SecretVersion {
	if !v.hasAuthor() {
		return v
	}
	plain := *v
	plain.Author = ""
	return &plain
}

// FitAuthor removes the author from a step if a cluster of the given version cannot store it, so that
// a restore need not wait for an upgrade.
func (k *KeptValue) FitAuthor(clusterVersion uint32) {
	if clusterVersion < VersionSecretAuthors {
		k.SecretVersion = k.SecretVersion.withoutAuthor()
	}
}

func needsSecretAuthors(rec record) bool {
	v, ok := rec.(*SecretVersion)
	return ok && v.hasAuthor()
}
