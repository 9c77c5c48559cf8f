package audit

import "github.com/kmsd/kmsd/internal/awstypes"

// subcallV1 is the replicated form of one of Record.Subcalls. It omits what the subcall shares with
// its parent. Its numbers are never reused.
type subcallV1 struct {
	EventID     string       `cbor:"1,keyasint"`
	RequestID   string       `cbor:"2,keyasint"`
	EventName   string       `cbor:"3,keyasint"`
	EventSource string       `cbor:"4,keyasint"`
	Region      string       `cbor:"5,keyasint"`
	InvokedBy   string       `cbor:"6,keyasint"`
	ReadOnly    bool         `cbor:"7,keyasint,omitempty"`
	Request     []byte       `cbor:"8,keyasint,omitempty"`
	Response    []byte       `cbor:"9,keyasint,omitempty"`
	Additional  []byte       `cbor:"10,keyasint,omitempty"`
	Resources   []resourceV1 `cbor:"11,keyasint"`
	Err         *errorV1     `cbor:"12,keyasint,omitempty"`
	Shared      string       `cbor:"13,keyasint,omitempty"`
	Copies      []copyV1     `cbor:"14,keyasint,omitempty"`
}

func (r *Record) subcallV1() subcallV1 {
	v := r.v1()
	return subcallV1{
		EventID: v.EventID, RequestID: v.RequestID, EventName: v.EventName, EventSource: v.EventSource,
		Region: v.Region, InvokedBy: r.InvokedBy, ReadOnly: v.ReadOnly,
		Request: v.Request, Response: v.Response, Additional: v.Additional,
		Resources: v.Resources, Err: v.Err, Shared: v.Shared, Copies: v.Copies,
	}
}

// record returns the subcall's record, and reports whether its objects are valid.
func (v *subcallV1) record(parent *Record) (*Record, bool) {
	r := &Record{
		EventID: v.EventID, RequestID: v.RequestID, EventName: v.EventName, EventSource: v.EventSource,
		Region: v.Region, InvokedBy: v.InvokedBy, ReadOnly: v.ReadOnly, Time: parent.Time, Principal: parent.Principal,
		Resources: resources(v.Resources), SharedEventID: v.Shared,
	}
	for _, c := range v.Copies {
		r.Copies = append(r.Copies, Copy{EventID: c.EventID, Account: c.Account})
	}
	if v.Err != nil {
		r.Err = &awstypes.Error{Code: v.Err.Code, Message: v.Err.Message}
	}
	return r, r.RequestParameters.parse(v.Request) && r.ResponseElements.parse(v.Response) && r.Additional.parse(v.Additional)
}
