package kmipapi

import (
	"context"
	"time"

	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/service"
)

// SleepWith replaces the handler's pauses, for tests with a clock of their own.
func (h *Handler) SleepWith(advance func(time.Duration)) {
	h.sleep = func(_ context.Context, d time.Duration) { advance(d) }
}

// LightLocate returns a Locate that fails where the real one continues as heavy work.
func LightLocate() *service.Operation {
	type input = request[payloads.LocateRequestPayload]
	read := func(_ context.Context, r *service.Request, in *input) (*response, error) {
		s, err := newSearch(r, &in.payload)
		if err != nil {
			return nil, err
		}
		found, err := s.run(lightSteps)
		return respond(in.version, &payloads.LocateResponsePayload{UniqueIdentifier: found.ids}), err
	}
	return service.Op[input, response]{
		Traits: traits("Locate", "Locate", quotaLocate), On: onGroup[payloads.LocateRequestPayload], Read: read,
	}.Operation()
}
