package patterns

import (
	"log"
	"net/http"
	"time"

	"github.com/simba-go/simba"
)

// onTick returns the handler that Cloud Scheduler calls. It runs job once for each scheduled time.
func onTick(client *simba.Client, name string, job simba.TaskFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		tick := r.Header.Get("X-CloudScheduler-ScheduleTime") // the same in each retry
		if tick == "" {
			http.Error(w, "want the scheduled time in a header", http.StatusBadRequest)
			return
		}
		options := simba.OnceOptions{Keep: 24 * time.Hour}
		if _, err := client.OnceWith(r.Context(), name, tick, options, job); err != nil {
			log.Print(err)
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	}
}
