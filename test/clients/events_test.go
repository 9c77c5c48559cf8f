package clients_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail/types"
)

// findTimeout is how long an event may take until each node finds it.
const findTimeout = 10 * time.Second

// TestLookupEvents asks each node for a call that another one answered, with three clients. It is
// not parallel: the SDK reads the process's environment.
func TestLookupEvents(t *testing.T) {
	// Each client has its own Region, and therefore its own quota of two calls per second.
	const region, cliRegion, pythonRegion = "ap-south-1", "ap-south-7", "ap-south-8"
	cli := newAWSCLI(t, "aws", cliRegion, true)
	create := func(region string) string {
		return strings.TrimSpace(cli.text(t, 0, "kms", "create-key", "--region", region, "--query", "KeyMetadata.Arn", "--output", "text"))
	}
	cliKey, pythonKey, key := create(cliRegion), create(pythonRegion), create(region) // a node that has the last record has them all
	python := startPython(t, dev, debianPython, pythonRegion, false)
	for i := range nodes {
		client := cloudtrail.NewFromConfig(goConfig(t, dev.endpoints[i]), func(o *cloudtrail.Options) { o.Region = region })
		in := &cloudtrail.LookupEventsInput{LookupAttributes: []types.LookupAttribute{{AttributeKey: types.LookupAttributeKeyResourceName, AttributeValue: &key}}}
		for began := time.Now(); ; {
			out, err := client.LookupEvents(t.Context(), in)
			if err == nil && len(out.Events) == 1 && aws.ToString(out.Events[0].EventName) == "CreateKey" {
				break
			}
			if time.Since(began) > findTimeout {
				t.Fatalf("node %d does not find the event: %v, %v", i, out, err)
			}
		}
		if got := cli.text(t, i, "cloudtrail", "lookup-events", "--lookup-attributes", "AttributeKey=EventName,AttributeValue=CreateKey", "--query", "Events[0].Resources[0].ResourceName", "--output", "text"); strings.TrimSpace(got) != cliKey {
			t.Errorf("node %d, AWS CLI: got %s, want %s", i, got, cliKey)
		}
		answer := python.succeed(t, call{Endpoint: dev.endpoints[i], Service: "cloudtrail", Operation: "lookup_events", Params: object{
			"MaxResults": 50, "LookupAttributes": []object{{"AttributeKey": "ResourceName", "AttributeValue": pythonKey}},
		}})
		events := answer["Events"].([]any)
		if !slices.ContainsFunc(events, func(e any) bool { return e.(object)["EventName"] == "CreateKey" }) {
			t.Errorf("node %d, boto3: got %v", i, events)
		}
	}
}

// lastRecord returns the id and the Region of the last call of KMS that a host has recorded.
func (s *site) lastRecord(t *testing.T, name string) (id, region string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(s.hosts[name].path("/var/lib/kmsd/audit"), "audit-*.jsonl"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has no records: %v", name, err)
	}
	text, err := os.ReadFile(slices.Max(files))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		var record struct{ EventID, EventSource, AWSRegion string }
		if json.Unmarshal([]byte(line), &record) == nil && record.EventSource == "kms.amazonaws.com" {
			id, region = record.EventID, record.AWSRegion
		}
	}
	return id, region
}

// finds waits until the cluster finds an event, which it asks for with the AWS CLI.
func (s *site) finds(t *testing.T, id, region string) {
	t.Helper()
	s.run(t, "admin", "the event "+id, "until [ \"$(aws --endpoint-url https://kms1.example.com:9400 --region "+region+
		" cloudtrail lookup-events --lookup-attributes AttributeKey=EventId,AttributeValue="+id+" --query 'Events[].EventId' --output text)\" = "+id+" ]; do sleep 1; done\n")
}
