package manual_test

import (
	"flag"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// llmsIndex is the index of the manual for language models. It is Markdown despite its name.
const llmsIndex = "llms.txt"

const llmsHead = `# kmsd

> kmsd is a self-hosted key management service with the APIs of AWS KMS, Secrets Manager and Parameter Store, and a subset of IAM, STS and CloudTrail. It is one Go binary that runs as a Raft cluster. AWS SDKs and tools work with kmsd's endpoint and credentials; data that AWS KMS has encrypted must be re-encrypted.
`

var update = flag.Bool("update", false, "rewrite "+llmsIndex)

// TestLLMsDocument compares llms.txt with the manual's index, whose links it has relative to the repository.
func TestLLMsDocument(t *testing.T) {
	_, sections, _ := strings.Cut(manual.Read(t, manual.Index), "\n")
	want := llmsHead + link.ReplaceAllStringFunc(sections, func(found string) string {
		return "](" + path.Join("docs", link.FindStringSubmatch(found)[1]) + ")"
	})
	if *update {
		if err := os.WriteFile(manual.Path(t, llmsIndex), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if manual.Read(t, llmsIndex) != want {
		t.Errorf("%s is not up to date: run make generate", llmsIndex)
	}
}
