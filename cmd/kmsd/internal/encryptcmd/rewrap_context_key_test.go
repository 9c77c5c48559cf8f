package encryptcmd_test

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// branchKey returns a row under a key, whose context names a key.
func (s *side) branchKey(key, named string) string {
	out := s.must("Encrypt", obj{"KeyId": key, "Plaintext": dataKey(1), "EncryptionContext": obj{"kms-arn": named}})
	return branchKeyLine(out["CiphertextBlob"], named)
}

func branchKeyLine(ciphertext any, named string) string {
	return fmt.Sprintf(`{"id":1,"ciphertext":%q,"context":{"kms-arn":%q}}`+"\n", ciphertext, named)
}

func TestRowsStayUnderTheKeyThatTheirContextNames(t *testing.T) {
	withMove(t, func(m *move) {
		s := m.target
		old := s.newKey("old")
		s.pair(s.key, m.source.key)
		forth := rowsInside + " --from-key old --key shop"
		const refusal = "line 1: its context has the kms-arn"

		row := s.branchKey(old, old)
		m.equal(m.run(1, forth, row, refusal, old, s.key), "")
		m.check(1, forth, row, counts{Failed: 1, Keys: map[string]int{old: 1}}, refusal)
		m.equal(m.run(1, forth, s.branchKey(old, path.Base(old)), refusal), "")
		for _, line := range []string{rowsByPair, rowsByName} {
			m.equal(m.run(1, line, m.source.branchKey(m.source.key, m.source.key), refusal), "")
		}

		broken := s.branchKey(s.key, old)
		m.run(1, forth, broken, refusal)
		for _, line := range []string{forth, rowsInside, rowsByPair, rowsByName} {
			m.check(1, line, broken, counts{Failed: 1, Keys: map[string]int{s.key: 1}}, refusal)
		}

		var stored obj
		m.must(json.Unmarshal([]byte(row), &stored))
		out := s.must("ReEncrypt", obj{
			"CiphertextBlob": stored["ciphertext"], "SourceEncryptionContext": stored["context"],
			"DestinationKeyId": s.key, "DestinationEncryptionContext": obj{"kms-arn": s.key},
		})
		m.check(0, forth, branchKeyLine(out["CiphertextBlob"], s.key), counts{Done: 1, Keys: map[string]int{s.key: 1}})
	})
}

func TestRowsMoveToAKeyThatTheirContextAllows(t *testing.T) {
	withMove(t, func(m *move) {
		s := m.target
		old := s.newKey("old")
		line := rowsInside + " --from-key old --key "
		aliasARN := strings.Split(s.key, ":key/")[0] + ":alias/shop"
		for _, name := range []string{s.key, path.Base(s.key), "alias/shop", aliasARN} {
			m.apply(m.run(0, line+"shop", s.branchKey(old, name)), s.key, 1)
		}
		m.apply(m.run(0, rowsByName, m.source.branchKey(m.source.key, s.key)), s.key, 1)

		replica := s.must("CreateKey", obj{"MultiRegion": true})["KeyMetadata"].(obj)["Arn"].(string)
		elsewhere := strings.NewReplacer(testkit.Region, "ap-south-2")
		m.apply(m.run(0, line+replica, s.branchKey(old, elsewhere.Replace(replica))), replica, 1)
		m.run(1, line+"shop", s.branchKey(old, elsewhere.Replace(s.key)), "kms-arn")

		table := s.branchKey(s.key, s.key) + s.branchKey(s.key, old)
		s.must("RotateKeyOnDemand", obj{"KeyId": s.key})
		s.cluster.Until("rotated", func() bool {
			return len(s.must("ListKeyRotations", obj{"KeyId": s.key})["Rotations"].([]any)) > 0
		})
		m.apply(m.run(0, rowsInside, table, "its current material"), s.key, 1, 1)
	})
}
