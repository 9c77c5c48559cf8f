package doctorcmd

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server/doctor"
)

func sealedBy(secret, file string) event {
	return func(s *situation) {
		for _, m := range s.members {
			m.host.SealSecret = secret
			m.host.SealFile = file
			warns(m.Name, doctor.WarnSealFails, "")(s)
		}
	}
}

func TestAdviceForTheSealOfPods(t *testing.T) {
	t.Parallel()
	secret, kmsKey := sealedBy("own-seal", "/seal.key"), sealedBy("", "")
	onlyN1 := func(s *situation) { s.member("n2").results, s.member("n3").results = nil, nil }
	for name, c := range map[string]struct {
		events          []event
		want, forbidden string
	}{
		"the Secret":               {[]event{secret}, "Secret own-seal.*Put the Secret back.*exec -i n1 -- kmsd backup create -o - >", "medium|config check"},
		"the Secret, in a new pod": {[]event{secret, idle(stateStopped)}, "Secret own-seal.*kubectl logs n1.*RUNNING-POD -- kmsd backup create", "medium"},
		"the Secret is gone":       {[]event{secret, sealGone}, "backup create -o - >.*backup verify.*--gone all.*own-seal", "seal change|only delete"},
		"one volume's key is gone": {[]event{secret, onlyN1, sealGone}, "only delete n1", "seal change"},
		"a mounted file is gone":   {[]event{sealedBy("", "/seal.key"), sealGone}, "backup create", "seal change|Secret"},
		"the KMS key":              {[]event{kmsKey}, "enable its KMS key", "medium|Secret|seal change"},
		"the KMS key is gone": {[]event{kmsKey, sealGone},
			"n1 -- kmsd seal change --to awskms:.*n2 -- kmsd seal change.*n3 -- kmsd seal change.*helm upgrade.*seal.kmsKey=NEW-KEY-ARN --wait", "backup|volume claim"},
		"the KMS key and a pod":     {[]event{kmsKey, silent("n3"), sealGone}, "no answer from n3.*n2 -- kmsd seal change.*volume claim", "n3 -- |--wait"},
		"the KMS key, in a new pod": {[]event{kmsKey, idle(stateNotServing), sealGone}, "RUNNING-POD -- kmsd doctor --gone seal.*--gone all", "seal change"},
	} {
		_, text := describeStep(nextStep(after(doctor.InPod, c.events)))
		if !regexp.MustCompile(c.want).MatchString(text) || regexp.MustCompile(c.forbidden).MatchString(text) {
			t.Errorf("%s: want %q without %q in:\n%s", name, c.want, c.forbidden, text)
		}
	}
}

func TestAdviceForCopiesWorksWithPods(t *testing.T) {
	t.Parallel()
	takenOver := []event{warns("n1", doctor.WarnSucceeded, "n3"), warns("n1", doctor.WarnFenced, "")}
	withKMSKey := func(s *situation) { s.self.host.SealFile = "" }
	for want, events := range map[string][]event{
		"remove-peer n3 --no-sign-request":                             {n3Forked},
		"compare new --recovery-identity RECOVERY-FILE --endpoint URL": {warns("n2", doctor.WarnBackupAhead, "s3://backups/new")},
		"n1 -- kmsd backup create -o - >":                              takenOver,
		"second pod":                                                   {takenOver[0], takenOver[1], leaderless},
		"KMSD_SEAL=awskms:":                                            {takenOver[0], takenOver[1], leaderless, withKMSKey},
	} {
		if _, text := describeStep(nextStep(after(doctor.InPod, events))); !strings.Contains(text, want) {
			t.Errorf("want %q in:\n%s", want, text)
		}
	}
}
