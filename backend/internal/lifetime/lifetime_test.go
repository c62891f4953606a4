package lifetime

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, returned := New(), false
		started := l.Go(func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(time.Second)
			returned = true
		})
		if !started || l.Ended() {
			t.Fatal("a new lifetime has ended")
		}
		l.End()
		if l.Wait(); !returned {
			t.Error("Wait returned before the goroutine")
		}
		if l.Go(func(context.Context) { t.Error("a goroutine runs after End") }) || !l.Ended() {
			t.Error("the lifetime continues after End")
		}
	})
}
