package notice_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/client/notice"
)

func TestNoticesComeWithWarnings(t *testing.T) {
	for level, want := range map[slog.Level]int{slog.LevelInfo: 2, slog.LevelWarn: 1, slog.LevelError: 0} {
		var out strings.Builder
		log := slog.New(notice.WithWarnings(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: level})))
		log.Info("elected")
		notice.Log(log.With("job", "report").WithGroup("g"), "paused")
		got := out.String()
		if strings.Count(got, "level=INFO") != want || strings.Contains(got, "paused") != (want > 0) {
			t.Errorf("at the level %v, the log is %q", level, got)
		}
	}
}
