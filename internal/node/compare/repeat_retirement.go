package compare

import (
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// retireCommand returns the command that retires a material. It names the key that is the primary here, or
// else in the source, from which a missing key is restored.
func (r *repeat) retireCommand(retired *fsm.Retirement) string {
	arn := retired.KeyARN()
	for _, view := range []*fsm.View{r.source.View(), r.live.View()} {
		if key, ok := view.Key(retired.Region, retired.KeyID); ok {
			arn = view.Primary(key).ARN()
		}
	}
	return safetext.NewCommand("kmsd key retire-material", arn).Flag("--material", retired.MaterialID).String()
}
