//go:build drill

package integration_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// comparisonInterval is how often the nodes compare their states.
const comparisonInterval = 10 * time.Minute

// One bit of a key's description flips in the leader's memory. The test needs root, because a node
// lets nobody else into its memory.
func TestDrillFlippedBitInTheLeader(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	leader, description := f.leader(), rand.Text()
	followers := f.followers(leader)
	made, err := f.kms(leader).CreateKey(t.Context(), &kms.CreateKeyInput{Description: &description})
	must(t, "CreateKey", made, err)
	ledger := leader.write(2)
	f.checkDigests()
	isIntact := func(m *member) bool {
		out, err := f.kms(m, once).DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: made.KeyMetadata.KeyId})
		return err == nil && *out.KeyMetadata.Description == description
	}
	damaged := leader.process
	leader.flipBitOf(description)
	if isIntact(leader) {
		t.Fatal("the bit has not flipped")
	}

	t.Logf("waiting up to %v for a comparison of the states", 2*comparisonInterval)
	if _, err := damaged.Wait(2*comparisonInterval + waitTimeout); err != nil {
		t.Fatalf("the damaged node keeps running: %v", err)
	}
	leader.exitsWith(codeRestart)
	supervise("the damaged node to rebuild", isIntact, leader)
	for _, m := range followers {
		if !m.runs() || !isIntact(m) {
			t.Errorf("the healthy %s has stopped or is damaged", m.name)
		}
	}
	f.wantRecovered(ledger, leader.write(1))
}

// flipBitOf flips a bit in every copy of a text in the process's heap.
func (m *member) flipBitOf(text string) {
	t := m.f.t
	t.Helper()
	m.freeze()
	defer m.thaw()
	proc := fmt.Sprint("/proc/", m.Cmd.Process.Pid)
	maps, err := os.ReadFile(proc + "/maps")
	must(t, "listing the memory", maps, err)
	memory, err := os.OpenFile(proc+"/mem", os.O_RDWR, 0)
	must(t, "opening the memory", memory, err)
	defer memory.Close()
	for line := range strings.Lines(string(maps)) {
		var start, end int64
		_, err := fmt.Sscanf(line, "%x-%x rw-p", &start, &end)
		if err != nil || strings.Contains(line, "/") { // not writable, or a file
			continue
		}
		region := make([]byte, end-start)
		n, _ := memory.ReadAt(region, start) // some regions cannot be read
		for offset := 0; ; offset += len(text) {
			i := bytes.Index(region[offset:n], []byte(text))
			if i < 0 {
				break
			}
			offset += i
			_, err := memory.WriteAt([]byte{text[0] ^ 1}, start+int64(offset))
			must(t, "flipping the bit", 0, err)
		}
	}
}
