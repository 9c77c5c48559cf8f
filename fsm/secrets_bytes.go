package fsm

const (
	// secretEntryBytes is counted for each tag, staging label and replica besides its text.
	secretEntryBytes = 32
	// secretStatusBytes is counted for the status of each replica and of a rotation, whatever it is, so
	// that a full quota never keeps a failure from being recorded.
	secretStatusBytes = 640
	// secretNameCopies counts the name in the secret, in its access dates and in the keys of indexes.
	secretNameCopies = 6
)

func (s *Secret) storedBytes() (account string, n int) {
	n = secretNameCopies*len(s.Name) + len(s.Description) + len(s.KeyID) + len(s.Token) + s.PolicySize
	n += s.Rotation.size() + customStageBytes(s.Stages)
	for _, tag := range s.Tags {
		n += secretEntryBytes + len(tag.Key) + len(tag.Value)
	}
	for _, r := range s.Replicas {
		n += secretEntryBytes + secretStatusBytes + len(r.Region) + len(r.KeyID)
	}
	return s.Account, n
}

// customStageBytes leaves out AWS's three labels, so that a rollback succeeds under a full quota.
func customStageBytes(stages []SecretStage) (n int) {
	for _, stage := range stages {
		if stage.Name != StageCurrent && stage.Name != StagePrevious && stage.Name != StagePending {
			n += secretEntryBytes + len(stage.Name) + len(stage.VersionID)
		}
	}
	return n
}

func (r *SecretRotation) size() int {
	if r == nil || r.FunctionARN == "" {
		return 0
	}
	return secretStatusBytes + len(r.FunctionARN) + len(r.Schedule) + len(r.Caller)
}
