package deadline

import "github.com/kmsd/kmsd/fsm"

type scope struct{ account, region string }

// LastStored returns when the newest secret version, parameter version or KMIP object that the key's
// account keeps under it was created, or 0. It stands in for a use that is not on record, as after a
// crash or the restore of a key. It reads the values only for keys whose use matters.
func (f *Finder) LastStored(view *fsm.View, key *fsm.Key) int64 {
	if !isPendingDeletion(key) && !key.ImportExpired(f.Now) {
		return 0
	}
	if f.stored == nil {
		f.stored = map[scope]map[string]int64{}
	}
	in := scope{key.Account, key.Region}
	if f.stored[in] == nil {
		f.stored[in] = lastStoredByKey(view, in)
	}
	return f.stored[in][key.ARN()]
}

func lastStoredByKey(view *fsm.View, in scope) map[string]int64 {
	last := map[string]int64{}
	note := func(keyARN string, created int64) {
		last[keyARN] = max(last[keyARN], created)
		view.ForgetReads()
	}
	for _, secret := range view.Secrets(in.account, in.region, fsm.SecretsByName, "", false) {
		for _, version := range view.SecretVersions(secret) {
			for _, key := range version.Keys {
				note(key.KeyARN, version.Created)
			}
		}
	}
	for parameter := range view.Parameters(in.account, in.region, "", "") {
		for _, number := range parameter.Versions() {
			if version, ok := view.ParameterVersion(parameter, number); ok {
				note(version.KeyARN, version.Created)
			}
		}
	}
	for _, object := range view.KMIPObjects(in.account, fsm.KMIPSelection{}, "") {
		note(object.Key.KeyARN, object.Created)
	}
	return last
}
