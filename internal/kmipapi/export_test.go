package kmipapi

import (
	"context"

	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/service"
)

// LightLocate returns a Locate that fails where the real one continues as heavy work.
func LightLocate() *service.Row {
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
	}.Row()
}
