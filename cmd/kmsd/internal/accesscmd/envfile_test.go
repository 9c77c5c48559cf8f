package accesscmd

import (
	"fmt"
	"strings"
	"testing"
)

// Matching a line allocates, so allocations count how often the lines are read.
func TestEnvFileWorkIsLinear(t *testing.T) {
	const oldID, otherID = "AKIAOLD0000000000000", "AKIAOTHER00000000000"
	credential := map[string]string{accessKeyID: "AKIANEW0000000000000", secretAccessKey: strings.Repeat("n", secretLength)}
	connection := map[string]string{endpointURL: "https://kms.test", "AWS_REGION": "eu-west-1"}
	work := func(start, value string, count int) float64 {
		text := start
		for i := range count { // with these names, no search can skip the line
			text += fmt.Sprintf("%s_%s_%d=%s\n", accessKeyID, secretAccessKey, i, value)
		}
		return testing.AllocsPerRun(1, func() {
			lines, err := parseEnvLines(text)
			if err != nil {
				t.Fatal(err)
			}
			f := &envFile{envLines: lines, oldKeys: []string{oldID}}
			f.written, err = f.with(credential, connection)
			if err != nil {
				t.Fatal(err)
			}
			f.warnings(credential, connection)
		})
	}
	for _, start := range []string{"", accessKeyID + "=" + oldID + "\n" + secretAccessKey + "=" + strings.Repeat("o", secretLength) + "\n"} {
		for _, value := range []string{"plain", oldID, otherID} {
			short, long := work(start, value, 40), work(start, value, 160)
			if long > 5*short {
				t.Errorf("%q and values %s: four times the lines need %.0f allocations instead of %.0f", start, value, long, short)
			}
		}
	}
}
