package trailapi

import (
	"encoding/json"
	"strconv"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// storeOperations can store a value that their caller knows.
var storeOperations = []string{"CreateSecret", "PutSecretValue", "UpdateSecret", "PutParameter"}

// addStored counts a version that the person stored as one that they read.
func (f *reads) addStored(e *search.Event) {
	if e.Caller.InvokedBy != nil {
		return // a rotation generated it
	}
	for _, resource := range e.Resources {
		arn := string(resource.ARN)
		for _, version := range f.storedVersions(e, arn) {
			f.note(arn, version, e.Time).stored = true
		}
	}
}

// storedVersions returns the versions that a call may have created.
func (f *reads) storedVersions(e *search.Event, text string) (ids []string) {
	var named struct {
		ClientRequestToken string
		Version            int64
	}
	_ = json.Unmarshal(e.Parameters, &named) // either may be absent
	_ = json.Unmarshal(e.Response, &named)
	arn, _ := awstypes.ParseARN(text)
	switch {
	case named.Version != 0:
		return []string{strconv.FormatInt(named.Version, 10)}
	case string(e.Source) == search.SourceParameters, arn.Account != f.r.Principal.Account:
		return []string{anyVersion}
	case string(e.Name) == "PutSecretValue" && named.ClientRequestToken != "":
		return []string{named.ClientRequestToken}
	}
	// The record does not say whether the call had a value, or which ID the node gave it.
	defer f.r.View.ForgetReads()
	s, ok := f.r.View.Secret(arn.Account, arn.Region, secretName(text))
	if !ok {
		return nil
	}
	for _, v := range f.r.View.SecretVersions(s) {
		createdThen := named.ClientRequestToken == "" && v.Created/1000 == e.Time
		if v.ID == named.ClientRequestToken || createdThen {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

func secretName(arn string) string {
	return string(search.ResourceRef{Type: []byte("AWS::SecretsManager::Secret"), Name: []byte(arn)}.ValueName())
}
