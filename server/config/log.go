package config

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// RedactAttr removes credentials from a log attribute that is a string or an error.
func RedactAttr(_ []string, a slog.Attr) slog.Attr {
	switch v := a.Value.Any().(type) {
	case string:
		return slog.String(a.Key, safetext.Redact(v))
	case error:
		return slog.String(a.Key, safetext.Redact(fmt.Sprint(v)))
	}
	return a
}

// Logger returns a logger that writes to w.
func (c *Log) Logger(w io.Writer) *slog.Logger { return slog.New(c.Handler(w)) }

// Handler returns a log handler that writes to w in the configured level and format.
func (c *Log) Handler(w io.Writer) slog.Handler {
	var level slog.Level
	_ = level.UnmarshalText([]byte(c.Level)) // cannot fail: the flag is an enum
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: RedactAttr}
	if c.Format == "json" {
		return slog.NewJSONHandler(w, options)
	}
	return slog.NewTextHandler(w, options)
}
