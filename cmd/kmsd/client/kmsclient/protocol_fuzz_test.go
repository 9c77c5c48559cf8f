package kmsclient

import (
	"encoding/json"
	"testing"
)

func FuzzResponse(f *testing.F) {
	f.Add([]byte(`{"Created":1700000000.123}`))
	f.Add([]byte(`{"Created":"2026-01-02T03:04:05Z"}`))
	f.Add([]byte(`<Response><Result><Created>2026-01-02T03:04:05Z</Created></Result></Response>`))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, s := range services {
			var out struct{ Created Time }
			if s.decode(body, &out) != nil {
				continue
			}
			text, err := json.Marshal(out.Created)
			if err != nil { // outside the range of RFC 3339
				continue
			}
			var again Time
			if err := json.Unmarshal(text, &again); err != nil || !again.Equal(out.Created.Time) {
				t.Errorf("%s is read as %s, %v", text, again, err)
			}
		}
	})
}
