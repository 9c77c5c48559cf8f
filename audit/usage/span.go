package usage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/audit/search"
)

const (
	// spanLines is the most lines that a span covers.
	spanLines = 1024
	// maxSpan and maxAnswer bound an encoded span and a sequence of them, in bytes. A message
	// between members has at most 1 MiB.
	maxSpan   = 256 << 10
	maxAnswer = 3 * maxSpan
	// maxARN bounds the ARNs in a span, in bytes.
	maxARN = 2048
	// maxResources bounds the resources of an event, and with them the charges for one line.
	maxResources = 100
)

// A span is the usage of consecutive lines of a log, as counted by the node that wrote them.
type span struct {
	_           struct{} `cbor:",toarray"`
	First, Last uint64
	// Prev and Sum are the checksums of the lines First-1 and Last. Each line contains the hash of
	// the one before, so they distinguish these lines from others that had the same numbers before
	// a power failure.
	Prev, Sum uint32
	Time      int64 // of the newest event, in Unix seconds
	Earliest  int64 // of the oldest read; 0 if there is none
	// Rows are the totals of the events that count regardless of other logs. Events are the others,
	// which each node counts as if it had read them.
	Rows   []spanRow
	Events []spanEvent
}

// A spanRow is a part of a tally.
type spanRow struct {
	_      struct{} `cbor:",toarray"`
	Row    []byte   // month, account and ARN
	Counts []byte   // from counts.encode
}

// A spanEvent has the fields of a search.Event that counting reads.
type spanEvent struct {
	_                                    struct{} `cbor:",toarray"`
	Time                                 int64
	ReadOnly                             bool
	ID, SharedID, Name, Source, Region   []byte
	IP, Type, Account, ErrorCode         []byte
	CallerType, CallerAccount, InvokedBy []byte
	Parameters, Response                 []byte
	Resources                            [][2][]byte // owner and ARN
}

// newSpanEvent returns fields that point into e.
func newSpanEvent(e *search.Event) *spanEvent {
	out := &spanEvent{
		Time: e.Time, ReadOnly: e.ReadOnly, ID: e.ID, SharedID: e.SharedID, Name: e.Name, Source: e.Source, Region: e.Region,
		IP: e.IP, Type: e.Type, Account: e.Account, ErrorCode: e.ErrorCode,
		CallerType: e.Caller.Type, CallerAccount: e.Caller.Account, InvokedBy: e.Caller.InvokedBy,
	}
	switch string(e.Name) {
	case "GenerateDataKeyPair", "GenerateDataKeyPairWithoutPlaintext":
		out.Parameters = e.Parameters
	case "CreateKey":
		out.Response = e.Response
	}
	for _, r := range e.Resources {
		out.Resources = append(out.Resources, [2][]byte{r.Account, r.ARN})
	}
	return out
}

func (e *spanEvent) event() *search.Event {
	out := &search.Event{
		Time: e.Time, ReadOnly: e.ReadOnly, ID: e.ID, SharedID: e.SharedID, Name: e.Name, Source: e.Source, Region: e.Region,
		IP: e.IP, Type: e.Type, Account: e.Account, ErrorCode: e.ErrorCode, Parameters: e.Parameters, Response: e.Response,
		Caller: search.Caller{Type: e.CallerType, Account: e.CallerAccount, InvokedBy: e.InvokedBy},
	}
	for _, r := range e.Resources {
		out.Resources = append(out.Resources, search.Resource{Account: r[0], ARN: r[1]})
	}
	return out
}

// A spanRequest asks for the spans that lie within the lines after+1 to until. The answer is a CBOR
// sequence (RFC 8742) of consecutive spans, and may be empty.
type spanRequest struct{ after, until uint64 }

const requestSize = 16

var (
	errRequest = errors.New("malformed request for usage totals")
	errSpan    = errors.New("the totals are malformed or implausible")

	spanDecoder, _ = cbor.DecOptions{MaxArrayElements: spanLines}.DecMode() // the options are valid
)

func (q spanRequest) encode() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, q.after), q.until)
}

func parseRequest(text []byte) (spanRequest, error) {
	if len(text) != requestSize {
		return spanRequest{}, errRequest
	}
	return spanRequest{binary.BigEndian.Uint64(text), binary.BigEndian.Uint64(text[8:])}, nil
}

// parseSpans decodes and validates another node's answer to q.
func parseSpans(text []byte, q spanRequest, now time.Time) (list []span, err error) {
	if len(text) > maxAnswer {
		return nil, errSpan
	}
	for len(text) > 0 {
		var s span
		window := text[:min(len(text), maxSpan)]
		rest, err := spanDecoder.UnmarshalFirst(window, &s)
		if err != nil || s.First <= q.after || s.Last > q.until || !s.valid(now) {
			return nil, errors.Join(errSpan, err)
		}
		if n := len(list); n > 0 && (s.First != list[n-1].Last+1 || s.Prev != list[n-1].Sum) {
			return nil, errSpan
		}
		list, text = append(list, s), text[len(window)-len(rest):]
	}
	return list, nil
}

// valid reports whether so many records could have these totals.
func (s *span) valid(now time.Time) bool {
	oldest := monthOf(now.Unix()).add(-keepMonths)
	isTime := func(at int64) bool { return oldest.begin().Unix() <= at && at <= s.Time }
	if s.Last < s.First || s.Last-s.First >= spanLines || s.Time > now.Add(24*time.Hour).Unix() {
		return false
	}
	if !isTime(s.Time) || s.Earliest != 0 && !isTime(s.Earliest) {
		return false
	}
	lines, newest := uint64(len(s.Events)), monthOf(s.Time)
	for _, r := range s.Rows {
		n, ok := r.lines(oldest, newest)
		if !ok {
			return false
		}
		lines += n
	}
	return lines <= s.Last-s.First+1 && !slices.ContainsFunc(s.Events, func(e spanEvent) bool {
		return !isTime(e.Time) || len(e.Resources) > maxResources ||
			slices.ContainsFunc(e.Resources, func(r [2][]byte) bool { return !isARN(r[1]) })
	})
}

// lines returns how many records a row needs at least, or false if it is invalid.
func (r *spanRow) lines(oldest, newest Month) (lines uint64, ok bool) {
	if len(r.Row) < monthSize+accountSize {
		return 0, false
	}
	month, account, key := splitRow(r.Row)
	if month < oldest || month > newest || len(bytes.Trim(account, "0123456789")) > 0 || len(key) > 0 && !isARN(key) {
		return 0, false
	}
	n := parseCounts(r.Counts)
	if slices.Max(n[:]) > spanLines*maxResources || n[secretHours]+n[parameterHours] > 0 {
		return 0, false
	}
	n[parameterCalls] = (n[parameterCalls] + maxResources - 1) / maxResources
	for _, calls := range n {
		lines += calls
	}
	return lines, lines > 0
}

func splitRow(row []byte) (month Month, account, key []byte) {
	return Month(binary.BigEndian.Uint16(row)), row[monthSize : monthSize+accountSize], row[monthSize+accountSize:]
}

func isARN(text []byte) bool { return bytes.HasPrefix(text, []byte("arn:")) && len(text) <= maxARN }
