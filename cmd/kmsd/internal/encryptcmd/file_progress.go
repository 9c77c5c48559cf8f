package encryptcmd

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/volume"
)

// progressInterval is the time between updates, and before the first. Short runs show no bar.
const progressInterval = 250 * time.Millisecond

// Progress is embedded by the commands that show a progress bar.
type Progress struct {
	NoProgress bool `help:"Show no progress bar, even if standard error is a terminal."`
}

// transfer runs process, which reads in, until it returns or ctx is canceled.
func (p *Progress) transfer(ctx context.Context, std *cli.Streams, in *fileInput, process func() error) error {
	if terminal := errorTerminal(std); terminal != nil && !p.NoProgress && !isTerminalStream(in.src) {
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			drawProgress(terminal, in, stop)
		}()
		defer func() {
			close(stop)
			<-stopped
		}()
	}
	_, err := cli.Interruptible(ctx, func() (struct{}, error) { return struct{}{}, process() })
	return err
}

// errorTerminal returns standard error if it is a terminal, and otherwise nil.
func errorTerminal(std *cli.Streams) *os.File {
	if filter, ok := std.Err.(*safetext.Writer); ok && isTerminalStream(filter.Unfiltered()) {
		return filter.Unfiltered().(*os.File)
	}
	return nil
}

// drawProgress redraws one line until stop is closed, and then erases it.
func drawProgress(terminal *os.File, in *fileInput, stop <-chan struct{}) {
	var total int64
	if in.info != nil {
		total = in.info.Size()
	}
	started, ticker := time.Now(), time.NewTicker(progressInterval)
	defer ticker.Stop()
	for drawn := 0; ; {
		select {
		case <-ticker.C:
			line := fmt.Sprintf("%-*s", drawn, progressLine(in.consumed.Load(), total, time.Since(started)))
			if width, _, err := term.GetSize(int(terminal.Fd())); err == nil && width > 0 {
				line = line[:min(len(line), width-1)] // a line that wraps could not be redrawn
			}
			drawn = len(line)
			fmt.Fprint(terminal, "\r", line)
		case <-stop:
			if drawn > 0 {
				fmt.Fprintf(terminal, "\r%*s\r", drawn, "")
			}
			return
		}
	}
}

// progressLine describes a transfer. total is 0 if it is unknown.
func progressLine(done, total int64, elapsed time.Duration) string {
	const barWidth = 24
	rate := volume.FormatSize(float64(done)/elapsed.Seconds()) + "/s"
	if total == 0 || done > total {
		return volume.FormatSize(float64(done)) + "  " + rate
	}
	share := float64(done) / float64(total)
	bar := strings.Repeat("=", int(share*barWidth))
	return fmt.Sprintf("[%-*s] %3d%%  %s of %s  %s", barWidth, bar, int(share*100), volume.FormatSize(float64(done)), volume.FormatSize(float64(total)), rate)
}
